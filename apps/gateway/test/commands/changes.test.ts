// A command changes what its arguments select and nothing else, and reports what the broker has refused.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { Http } from "@amqp/harness/gateways/http.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { Managed } from "../managed.ts";
import { runCommand } from "./run.ts";

let api: Managed;
let queues = 0;
beforeAll(async () => {
  api = await Managed.boot();
  await api.put("vhosts/shop");
  await api.fill("target");
  await api.ask("POST", "bindings/%2F/e/amq.direct/q/target", { routing_key: "bound" });
});

const run = (line: string, ...more: string[]) =>
  runCommand([...line.split(" "), ...more, "--data-dir", api.gateway.dataDir]);

async function queueWith(bodies: string): Promise<string> {
  const name = `queue-${queues++}`;
  await api.fill(name, bodies);
  return name;
}

it.for([
  ["--if-empty", "a message", true],
  ["--if-empty", "a consumer", false],
  ["--if-unused", "a message", false],
  ["--if-unused", "a consumer", true],
] as const)("queue delete %s keeps a queue with %s: %s", async ([flag, content, isKept]) => {
  const queue = await queueWith(content === "a message" ? "a" : "");
  if (content === "a consumer") await (await api.channel()).consume(queue, () => undefined);
  const [{ status }] = await Promise.allSettled([run(`queue delete ${queue} ${flag}`)]);
  expect([status, await api.has(`queues/%2F/${queue}`)]).toEqual([isKept ? "rejected" : "fulfilled", isKept]);
});

it("queue purge empties the queue of --vhost only", async () => {
  const queue = await queueWith("a");
  await api.fill(queue, "bc", "shop");
  expect(await run(`queue purge ${queue} --vhost shop`)).toContain("deleted 2 messages");
  expect([await api.drain(queue), await api.drain(queue, "shop")]).toEqual(["a", ""]);
});

it.for([
  ["queue move --to target", "", "abc", /moved 3 of 3 messages\n$/],
  ["queue move --to target --count 2", "c", "ab", /moved 2 of 2/],
  ["queue move --to target --text b", "ac", "b", /moved 1/],
  ["queue move --to target --message-id b", "ac", "b", /moved 1/],
  ["queue move --to target --correlation-id b", "ac", "b", /moved 1/],
  ["queue move --to target --header tag=b", "ac", "b", /moved 1/],
  ["queue move --to target --reason expired", "abc", "", /no ready message/],
  ["queue move --to target --origin other", "abc", "", /no ready message/],
  ["queue move --exchange amq.direct --key bound", "", "abc", /moved 3/],
  ["queue move", "abc", "", /exit 1$/],
  ["queue move --exchange amq.direct --key unbound -n 2", "abc", "", /^moved 0 of 2 m\D*no queue is bound\D*exit 1$/],
  ["consume --count 2 --allow-loss", "c", "", /\nb\n$/],
] as const)("of the messages abc, %s leaves %j and moves %j", async ([line, left, moved, output]) => {
  const queue = await queueWith("abc");
  const printed = await run(line, queue);
  expect([await api.drain(queue), await api.drain("target")]).toEqual([left, moved]);
  expect(printed).toMatch(output);
});

it("queue discard and repair touch only the messages of --sequence", async () => {
  const queue = await queueWith("abcd");
  const [, b, c, d] = (await run(`queue peek ${queue} --json`))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line).sequence);
  await run(`queue discard ${queue} --sequence ${b} --sequence ${d}`);
  await run(`queue repair ${queue} --sequence ${c} --body fixed --to target`);
  expect([await api.drain(queue), await api.drain("target")]).toEqual(["a", "fixed"]);
});

it.for([
  ["discard", "", "discarded 1 of 3 messages"],
  ["move --to target", "b", "moved 1 of 3 messages"],
] as const)("queue %s names the sequences that it has not found", async ([verb, moved, result]) => {
  const queue = await queueWith("abc");
  const [held, ready] = (await api.get(`queues/%2F/${queue}/peek`)).map(
    ({ sequence }: { sequence: number }) => sequence,
  );
  await (await api.channel()).get(queue);
  const output = await run(`queue ${verb} ${queue} --sequence ${held},${ready},999999`);
  expect(output).toMatch(new RegExp(`^${result}\n.*no ready message has the sequences ${held}, 999999:.*\nexit 1$`));
  expect([await api.drain(queue), await api.drain("target")]).toEqual(["c", moved]);
});

it("the commands for queues name a Service Bus queue as such, and its missing sequences", async () => {
  const other = await Managed.boot({ AMQP_USER: "", AMQP_SERVICEBUS: "1" });
  const run = (line: string) => runCommand([...line.split(" "), "--data-dir", other.gateway.dataDir]);
  await other.put("servicebus/orders", { kind: "queue" });
  expect
    .soft(await run("queue delete orders"))
    .toMatch(/orders is a Service Bus queue.*DELETE \/api\/servicebus\/orders/);
  expect(await run("queue delete other")).toBe("there is no queue other in vhost /\n");
  expect(await other.has("servicebus/orders")).toBe(true);
  expect(await run("queue discard orders --servicebus --sequence 999")).toContain("has the sequence 999:");
  await other.gateway.stop();
});

it("the deletion of a virtual host counts every message that ends with it", async () => {
  await api.put("vhosts/doomed");
  await api.fill("shared", "abc", "doomed");
  await api.put("outlets/doomed/copies", { exchange: "amq.fanout" });
  const channel = await api.channel("doomed");
  await channel.assertQueue("own", { exclusive: true });
  await channel.bindQueue("own", "amq.fanout", "");
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  for (const exchange of ["amq.fanout", "amq.fanout", "later"]) {
    const message = { routing_key: "", payload: "x", properties: { headers: { "x-delay": 3_600_000 } } };
    await api.ask("POST", `exchanges/doomed/${exchange}/publish`, message);
  }
  for (const queue of ["shared", "own"]) expect(await channel.get(queue)).toBeTruthy();
  // Three in the shared queue, two in the exclusive one, two in the outlet, and a delayed one.
  expect((await api.ask("DELETE", "vhosts/doomed")).headers.get("deleted-messages")).toBe("8");
});

it.for([
  ["queue purge missing", "no queue"],
  ["queue discard target", "--sequence"],
  ["queue move target --text=", "give the text"],
  ["queue move target --text a --text b", "once"],
  ["queue move target --looping --exchange amq.direct", "by their sequence numbers"],
  ["queue move target --count 0", "--count"],
  ["queue move target --key bound", "needs --exchange"],
  ["queue move target --session a", "need --servicebus"],
  ["queue move target --state active", "need --servicebus"],
  ["queue move target --servicebus --vhost shop", "no virtual hosts"],
  ["queue repair target --sequence 1,2 --body a", "one message"],
  ["queue repair target --sequence 1", "nothing to change"],
  ["queue repair target --sequence 999999 --body a", "no ready message has the sequence 999999"],
  ["publish amq.direct unbound --body a", "to no queue"],
  ["publish missing bound --body a", "no exchange"],
  ["user set new", "needs --password"],
  ["user set new --password=", "is empty"],
  ["user set new --password a --tags admin", "unknown tag"],
  ["user delete missing", "no user"],
  ["user delete admin", "settings define"],
  ["policy delete missing", "no policy"],
  ['policy set bad . {"max-length":"many"}', "max-length"],
  ["shovel delete missing", "no shovel"],
  ["shovel set any {} --auth jwt", "there are no shovels"],
] as const)("%s is refused", async ([line, reason]) => {
  await expect(run(line)).rejects.toThrow(reason);
});

it("a change is refused unless its broker is certain", async () => {
  const { natsUrl } = api.gateway;
  await expect(run("queue purge target --nats-url", natsUrl)).rejects.toThrow("two different brokers");
  await expect(run("restore any --nats-url", natsUrl)).rejects.toThrow("one target");
  const open = await Managed.boot({ AMQP_USER: "" });
  const elsewhere = ["--data-dir", temporaryFolder("other"), "--nats-port", new URL(open.gateway.natsUrl).port];
  await expect(runCommand(["queue", "delete", "target", ...elsewhere])).rejects.toThrow("no gateway with an embedded");
  await open.gateway.stop();
});

it("publish --json stops at the first line that is not stored", async () => {
  const lines = ["bound", "unbound", "bound"].map((key) =>
    Buffer.from(`${JSON.stringify({ routing_key: key, payload: "a", payload_encoding: "string" })}\n`),
  );
  const stdin = vi.spyOn(process, "stdin", "get").mockReturnValue(Readable.from(lines) as typeof process.stdin);
  onTestFinished(() => stdin.mockRestore());
  await expect(run("publish amq.direct --json")).rejects.toThrow("stored 1, then stopped at line 2");
  expect(await api.drain("target")).toBe("a");
});

it.for([
  [[], 2],
  [["--transient"], 1],
] as const)("publish %j uses the delivery mode %i", async ([flags, deliveryMode]) => {
  await run("publish amq.direct bound --body a", ...flags);
  expect(await (await api.channel()).get("target", { noAck: true })).toMatchObject({ properties: { deliveryMode } });
});

it("a user has only the rights and the password that the commands have left it", async () => {
  const logIn = async () => (await new Http(api.url, "ada:first").ask("GET", "whoami")).status;
  await run("user set ada --password first --tags management");
  await run("user grant ada --read ^a");
  await run("user grant ada --read ^b --vhost shop");
  await run("user revoke ada --vhost shop");
  await expect(run("user revoke ada --vhost shop")).rejects.toThrow("no permissions");
  expect(await logIn()).toBe(200);
  await run("user set ada --no-password");
  expect(await logIn()).toBe(401);
  expect(await api.get("users/ada/permissions")).toEqual([
    { user: "ada", vhost: "/", configure: "", write: "", read: "^a" },
  ]);
  await run("user delete ada");
  expect(await api.has("users/ada")).toBe(false);
});

it("policy delete --operator keeps the ordinary policy of that name", async () => {
  await run('policy set cap ^x {"max-length":1} --apply-to queues --priority 3');
  await run('policy set cap ^x {"max-length":2} --operator --apply-to queues');
  await run("policy delete cap --operator");
  await expect.poll(() => api.get("operator-policies")).toEqual([]);
  expect(await api.get("policies")).toMatchObject([
    { priority: 3, "apply-to": "queues", definition: { "max-length": 1 } },
  ]);
});

it("a shovel's password is exported only with --secrets, and its deletion keeps that of another virtual host", async () => {
  const vague = { "src-uri": "amqp://admin:secret@", "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "out" };
  await expect(run("shovel set copy --vhost shop", JSON.stringify(vague))).rejects.toThrow("means the virtual host /");
  const shovel = { ...vague, "src-uri": "amqp://admin:secret@/%2F", "dest-uri": "amqp:///%2F" };
  for (const vhost of ["/", "shop"]) await run(`shovel set copy --vhost ${vhost}`, JSON.stringify(shovel));
  expect(await run("definitions export")).not.toContain(":secret@");
  expect(await run("definitions export --secrets")).toContain(":secret@");
  await run("shovel delete copy --vhost shop");
  await expect.poll(() => api.get("parameters/shovel")).toMatchObject([{ vhost: "/" }]);
  await run("shovel delete copy");
});

it.for([
  [["--dry-run"], [], "Would create 1", false],
  [[], [{ name: "odd", type: "unknown" }], "nothing was imported", false],
  [["--max-namespace-queues", "1"], [], "would exceed", false],
  [[], [], "Created 1", true],
] as const)("definitions import %j with the exchanges %j says %j", async ([flags, exchanges, output, isCreated]) => {
  const [name, file] = [`queue-${queues++}`, join(temporaryFolder("import"), "definitions.json")];
  writeFileSync(file, JSON.stringify({ queues: [{ name, durable: true }], exchanges }));
  expect(await run("definitions import", file, ...flags).catch(String)).toContain(output);
  expect(await api.has(`queues/%2F/${name}`)).toBe(isCreated);
});

it("a backup of a running gateway restores its unsettled messages, but not into a folder in use", async () => {
  const [archive, dataDir] = [join(temporaryFolder("backup"), "archive"), temporaryFolder("restored")];
  const queue = await queueWith("abc");
  await (await api.channel()).get(queue);
  await run("backup", archive);
  await expect(run("restore", archive)).rejects.toThrow("is in use");
  await runCommand(["restore", archive, "--data-dir", dataDir]);
  expect(await (await Managed.boot({}, dataDir)).drain(queue)).toBe("abc");
});
