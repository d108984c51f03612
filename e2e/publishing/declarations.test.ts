// The rules for a new queue or binding, against the ways to declare one.
import { connect } from "amqplib";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openSender } from "../harness/rhea/links.ts";

let gateway: BootedGateway;
let http: Http;

beforeAll(async () => {
  gateway = await bootGateway({
    args: ["--profile", "rabbitmq", "--management-port", "0", "--max-namespace-queues", "2", "--max-bindings", "3"],
    env: { AMQP_AUTO_CREATE: "1", AMQP_DEFAULT_QUEUE_TYPE: "quorum" },
  });
  http = new Http(managementUrl(gateway));
  await http.ask("PUT", "queues/%2F/first", {});
});

async function openChannels(count: number) {
  const connection = await connect(gateway.url);
  onTestFinished(() => connection.close());
  const open = async () => (await connection.createChannel()).on("error", () => undefined);
  return await Promise.all(Array.from({ length: count }, open));
}

/** Each declares a durable queue without a type, and rejects if that is refused. */
const WAYS: Record<string, (name: string) => Promise<unknown>> = {
  "AMQP 0-9-1": async (name) => await (await openChannels(1))[0]?.assertQueue(name),
  "the first use over AMQP 1.0": async (name) => await openSender(await connectTo(gateway.port), name),
  HTTP: async (name) => {
    const { status, body } = await http.ask("PUT", `queues/%2F/${name}`, {});
    if (status >= 400) throw new Error(body.reason);
  },
  "an import": async (name) => {
    const queues = [{ name, durable: true, auto_delete: false, arguments: {} }];
    const { status, body } = await http.ask("POST", "definitions/%2F", { queues });
    if (status >= 400) throw new Error(body.reason);
  },
  "a shovel": async (name) => {
    const value = { "src-uri": "amqp://", "src-queue": "first", "dest-uri": "amqp://", "dest-queue": name };
    await http.ask("PUT", "parameters/shovel/%2F/s", { value });
    let status: { state?: string; reason?: string } = {};
    await until(async () => {
      [status = {}] = await http.get("shovels");
      return status.state === "running" || status.reason !== undefined;
    });
    await http.ask("DELETE", "parameters/shovel/%2F/s");
    await expect.poll(() => http.get("queues/%2F/first")).toMatchObject({ consumers: 0 });
    if (status.reason !== undefined) throw new Error(status.reason);
  },
};

describe.each(Object.entries(WAYS))("a queue that is declared by %s", (_, declare) => {
  it("has the default type, and counts against the limit of its virtual host", async () => {
    onTestFinished(async () => {
      for (const name of ["second", "third"]) await http.ask("DELETE", `queues/%2F/${name}`);
    });
    await declare("second");
    expect(await http.get("queues/%2F/second")).toMatchObject({ type: "quorum" });
    const refusal = await declare("third").then(
      () => "none",
      (error) => error.description ?? error.message,
    );
    expect(refusal).toContain("2 queues");
    expect((await http.ask("GET", "queues/%2F/third")).status).toBe(404);
  });
});

it("binds on many channels at once stay within the connection's limit", async () => {
  const channels = await openChannels(10);
  const binds = channels.map((channel, index) => channel.bindQueue("first", "amq.direct", `key${index}`));
  const outcomes = await Promise.allSettled(binds);
  expect(outcomes.filter(({ status }) => status === "fulfilled")).toHaveLength(3);
});
