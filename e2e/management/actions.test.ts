// An operator's action changes only the messages that it names, and its report is what happened. Each row of
// operator-actions.ts runs beside other messages, a twin queue and a running consumer.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ChannelModel, type ConsumeMessage, connect } from "amqplib";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { REQUEST, ROWS, type Row } from "../harness/operator-actions.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

const LOGIN = "admin:secret";
const ALL_RIGHTS = { configure: ".*", write: ".*", read: ".*" };
const FILLED = { work: "abcde", twin: "abcde", target: "t" };
const QUEUES = ["work", "twin", "target"] as const;
/** The commands that have no option `--vhost`, or for which it would mean something else. */
const WHOLE_BROKER = /^(backup|servicebus|definitions export)/;

let gateway: BootedGateway;
let http: Http;
let rows = 0;

beforeAll(async () => {
  gateway = await bootGateway({
    args: ["--profile", "rabbitmq", "--user", LOGIN, "--servicebus", "--management-port", "0"],
  });
  http = new Http(managementUrl(gateway), LOGIN);
});
afterAll(releaseAll);

/** Runs the row's actions with these values of its variables, and checks their reports. */
async function act({ actions, says, fails }: Row, values: Readonly<Record<string, string>>): Promise<void> {
  for (const [index, template] of actions.entries()) {
    const action = template.replace(/\$([VSUFPd])/g, (_, name: string) => `${values[name]}`);
    const [isDone, report] = await run(action, `${values.V}`);
    const isLast = index === actions.length - 1;
    expect(isDone, `${action}: ${report}`).toBe(!(isLast && fails));
    if (isLast && says !== undefined) expect(report).toMatch(says);
  }
}

async function run(action: string, vhost: string): Promise<readonly [isDone: boolean, report: string]> {
  const [, method, path = "", json] = REQUEST.exec(action) ?? [];
  if (method !== undefined) {
    const { status, headers, body } = await http.ask(method, path, json || undefined);
    return [status < 300, `${status} ${headers.get("deleted-messages")} ${JSON.stringify(body)}`];
  }
  const place = ["--data-dir", gateway.dataDir, ...(WHOLE_BROKER.test(action) ? [] : ["--vhost", vhost])];
  const { code, out, err } = await runCommand([...action.split(" "), ...place]);
  return [code === 0, code === 0 ? out : err];
}

async function open(login: string, vhost: string): Promise<ChannelModel> {
  const connection = await connect(`amqp://${login}@127.0.0.1:${gateway.port}/${vhost}`);
  connection.on("error", () => undefined);
  onTestFinished(() => connection.close().catch(() => undefined));
  return connection;
}

/** The bodies of a queue's ready messages, each with a `!` if it is flagged; null if there is no such queue. */
async function peek(path: string): Promise<string | null> {
  const { status, body } = await http.ask("GET", `${path}/peek`);
  if (status === 404) return null;
  return body
    .map((each: { payload: string; redelivered?: boolean }) => each.payload + (each.redelivered ? "!" : ""))
    .join("");
}

const sequenceOfD = async (path: string): Promise<string> => `${(await http.get(`${path}/peek?text=d`))[0].sequence}`;
const isOfServiceBus = ({ actions }: Row): boolean => actions.some((action) => action.includes("$S"));
// The two types keep their acknowledgements in different ways.
const CASES = ROWS.filter((row) => !isOfServiceBus(row)).flatMap((row) =>
  (row.leaves === undefined ? ["classic"] : ["classic", "quorum"]).map((type) => ({
    row,
    type,
    title: row.actions.join("; "),
  })),
);

it.for(CASES)("$type: $title", async ({ row, type }) => {
  const [V, U, folder] = [`v${++rows}`, `u${rows}`, temporaryFolder("actions")];
  await http.ask("PUT", `vhosts/${V}`, {});
  onTestFinished(async () => void (await http.ask("DELETE", `vhosts/${V}`)));
  await http.ask("PUT", `users/${U}`, { password: "old" });
  await http.ask("PUT", `permissions/${V}/${U}`, ALL_RIGHTS);
  await open(`${U}:old`, V);
  const policies = [{ name: "cap", pattern: "^work$", definition: { "max-length": 1 } }];
  writeFileSync(join(folder, "policy.json"), JSON.stringify({ policies }));

  const channel = await (await open(LOGIN, V)).createConfirmChannel();
  for (const queue of QUEUES) await channel.assertQueue(queue, { arguments: { "x-queue-type": type } });
  for (const queue of ["work", "twin"]) await channel.bindQueue(queue, "amq.direct", "key");
  for (const body of FILLED.work) channel.publish("amq.direct", "key", Buffer.from(body));
  channel.sendToQueue("target", Buffer.from(FILLED.target));
  await channel.waitForConfirms();
  const received: Record<string, ConsumeMessage[]> = { work: [], twin: [], target: [] };
  let isAcknowledging = false;
  const consume = (queue: string): Promise<unknown> =>
    channel.consume(queue, (message) => {
      if (message !== null) received[queue]?.push(message);
      if (message !== null && isAcknowledging) channel.ack(message);
    });
  await channel.prefetch(1);
  await consume("work");
  const held = await until(() => received.work?.[0] ?? false);
  received.work = [];

  const files = { F: join(folder, "written"), P: join(folder, "policy.json") };
  await act(row, { V, U, d: await sequenceOfD(`queues/${V}/work`), ...files });

  const expected = { ...FILLED, work: "bcde", ...row.leaves };
  const remaining = QUEUES.filter((queue) => expected[queue] !== null);
  for (const queue of QUEUES) expect(await peek(`queues/${V}/${queue}`), queue).toBe(expected[queue]);
  for (const queue of remaining) expect((await channel.checkQueue(queue)).messageCount).toBe(expected[queue]?.length);
  // What consumers then receive is the proof: a look could share a fault with the action.
  isAcknowledging = true;
  if (expected.work !== null) channel.ack(held);
  for (const queue of remaining) {
    if (queue !== "work") await consume(queue);
    const show = ({ content, fields, properties }: ConsumeMessage): string =>
      `${content}${fields.redelivered || properties.headers?.["x-delivery-count"] ? "!" : ""}`;
    await expect.poll(() => received[queue]?.map(show).join("")).toBe(expected[queue]);
  }
});

it.for(ROWS.filter(isOfServiceBus).map((row) => ({ row, title: row.actions.join("; ") })))(
  "$title",
  async ({ row }) => {
    const S = `e${++rows}-`;
    for (const queue of QUEUES) {
      await http.ask("PUT", `servicebus/${S}${queue}`, {});
      for (const payload of FILLED[queue])
        await http.ask("POST", `servicebus/${S}${queue}/send`, { payload, payload_encoding: "string" });
    }
    await act(row, { V: "/", S, d: await sequenceOfD(`servicebus/${S}work`) });
    const expected = { ...FILLED, ...row.leaves };
    for (const queue of QUEUES) expect(await peek(`servicebus/${S}${queue}`), queue).toBe(expected[queue]);
  },
);
