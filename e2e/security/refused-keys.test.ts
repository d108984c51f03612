// A refusal names its object whole, and its routing key is shown only to users who may read it.
import { type ConfirmChannel, connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { httpOf, inImage } from "./logins/image.ts";

const LONG_NAME = "x".repeat(160);
const publish = (exchange: string, key: string) => (channel: ConfirmChannel) =>
  new Promise((resolve) => channel.publish(exchange, key, Buffer.alloc(0), {}, resolve));

it.each([
  ["a topic permission forbids", "amq.topic", publish("amq.topic", "patient.4711")],
  ["is forbidden on an exchange with a long name", LONG_NAME, publish(LONG_NAME, "patient.4711")],
  ["is malformed", "other", publish("amq.topic", "patient.4711\uFFFD")],
  ["is an invalid binding key", "other", (channel) => channel.bindQueue("q", "hash", "patient.4711")],
] satisfies [string, string, (channel: ConfirmChannel) => Promise<unknown>][])(
  "a monitoring user without permissions sees the refusal, but not a key that %s",
  async (_, guarded, provoke) => {
    const gateway = await bootGateway(inImage(""));
    const admin = httpOf(gateway);
    await admin.ask("PUT", "users/watcher", { password: "pw", tags: "monitoring" });
    await admin.ask("PUT", "queues/%2F/q", { durable: true });
    await admin.ask("PUT", `exchanges/%2F/${LONG_NAME}`, { type: "topic" });
    await admin.ask("PUT", "exchanges/%2F/hash", { type: "x-consistent-hash" });
    await admin.ask("PUT", "topic-permissions/%2F/guest", { exchange: guarded, write: "^$", read: ".*" });
    // This user may read the exchange, but not the key.
    await admin.ask("PUT", "users/reader", { password: "pw", tags: "monitoring" });
    await admin.ask("PUT", "permissions/%2F/reader", { configure: "", write: "", read: ".*" });
    for (const exchange of ["amq.topic", "hash", LONG_NAME])
      await admin.ask("PUT", "topic-permissions/%2F/reader", { exchange, write: "", read: "^public" });
    const connection = await connect(gateway.url);
    const statusAfterRefusal = async (): Promise<string> => {
      await provoke((await connection.createConfirmChannel()).on("error", () => undefined)).catch(() => undefined);
      return JSON.stringify(await admin.get("status"));
    };
    await expect.poll(statusAfterRefusal).toContain("patient.4711");
    expect(JSON.stringify(await admin.get("overview"))).toContain("patient.4711");
    for (const login of ["watcher:pw", "reader:pw"])
      for (const path of ["status", "overview"]) {
        const text = JSON.stringify(await httpOf(gateway, login).get(path));
        expect(text, `${login} ${path}`).not.toContain("patient");
        expect(text, `${login} ${path}`).toContain("may quote a routing key");
      }
    await connection.close();
  },
);

it("a warning names a queue with a long name whole", async () => {
  const gateway = await bootGateway(inImage(""));
  const queue = "q".repeat(139);
  const connection = await connect(gateway.url);
  await (await connection.createChannel()).assertQueue(queue);
  const statusAfterRefusal = async (): Promise<string> => {
    const channel = (await connection.createChannel()).on("error", () => undefined);
    await channel.assertQueue(queue, { messageTtl: 1000 }).catch(() => undefined);
    return JSON.stringify(await httpOf(gateway).get("status"));
  };
  await expect.poll(statusAfterRefusal).toMatch(/"clients-refused".*"queue":"q/);
  expect(await statusAfterRefusal()).toContain(`"queue":"${queue}"`);
  await connection.close();
});
