// The gateway that runs the shovels loses its lead while messages wait in a source that would end with the shovel.
import { afterEach, expect, it } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { define, fromNats, stateOf } from "../call-fixtures.ts";
import { EVENTS, leaderAndOther, serve } from "../site.ts";

afterEach(releaseAll);

/** It is blocked until the queue `out` is declared. */
const fromExchange = (uri: string) => ({
  ...{ "src-uri": `${uri}?heartbeat=0`, "src-exchange": "amq.fanout", "reconnect-delay": 1 },
  ...{ "dest-uri": "amqp://", "dest-queue": "out", "dest-predeclared": true },
});

async function publish({ channel }: Awaited<ReturnType<typeof serve>>, text: string): Promise<void> {
  channel.publish("amq.fanout", "", Buffer.from(text));
  await channel.waitForConfirms();
}

it("an outage of NATS loses nothing that waits in the shovels of another broker's exchange or of a subject", async () => {
  const [server, farServer] = await Promise.all([startNats(), startNats()]);
  const proxy = await startProxy("127.0.0.1", Number(new URL(server.url).port));
  try {
    const near = await serve({ NATS_URL: `nats://127.0.0.1:${proxy.port}` });
    const far = await serve({ NATS_URL: farServer.url });
    const { http, gateway } = near;
    await define(http, "far", fromExchange(far.gateway.url), "blocked");
    await define(http, "subject", fromNats("shop", "out", { ...EVENTS, "dest-predeclared": true }), "blocked");
    await publish(far, "before");
    (await server.connect()).publish("shop");
    await expect.poll(stateOf(http, "subject")).toMatchObject({ pending: 1 });
    proxy.stall(["to-server", "to-client"]);
    await until(() => gateway.lines.some(({ msg }) => msg.includes("lease lapsed")));
    await publish(far, "during");
    proxy.stall([]);
    await until(() => gateway.lines.some(({ msg }) => msg.includes("has a lease again")));
    await (await near.open()).assertQueue("out");
    await expect.poll(stateOf(http, "far")).toMatchObject({ state: "running", pending: 0 });
    await expect.poll(stateOf(http, "subject")).toMatchObject({ state: "running", pending: 0 });
    await expect
      .poll(() => http.get("queues/%2F/out"), { message: "the forwarded messages" })
      .toMatchObject({ messages: 3 });
  } finally {
    await proxy.close();
  }
});

it("the events that end with a subject's shovel stay counted after its restart", async () => {
  const server = await startNats();
  const { http, channel } = await serve({ NATS_URL: server.url });
  await define(http, "subject", fromNats("shop", "out", { ...EVENTS, "dest-predeclared": true }), "blocked");
  (await server.connect()).publish("shop");
  await expect.poll(stateOf(http, "subject")).toMatchObject({ pending: 1 });
  await http.ask("DELETE", "shovels/vhost/%2F/subject/restart");
  await expect.poll(stateOf(http, "subject")).toMatchObject({ state: "blocked", pending: 0 });
  await channel.assertQueue("out");
  await expect.poll(stateOf(http, "subject")).toMatchObject({ state: "running" });
  expect(await stateOf(http, "subject")(), "the subject's shovel").toMatchObject({ failed: 1 });
});

it("a former leader forwards what it has collected from another broker's exchange, and then ends its queue", async () => {
  const { leader, ...other } = await leaderAndOther({ NATS_URL: (await startNats()).url });
  const { http, channel, gateway } = other;
  const sources = () => http.get("exchanges/%2F/amq.fanout/bindings/source");
  await define(http, "far", fromExchange(gateway.url), "blocked");
  await publish(other, "before");
  const [{ destination: former }] = await sources();
  process.kill(leader.pid, "SIGSTOP");
  try {
    await expect.poll(sources).toHaveLength(2);
  } finally {
    process.kill(leader.pid, "SIGCONT");
  }
  await expect.poll(sources).toHaveLength(1);
  expect((await http.ask("GET", `queues/%2F/${former}`)).status, "the former leader's queue").toBe(200);
  await expect
    .poll(stateOf(http, "far"), { message: "the messages that both leaders hold" })
    .toMatchObject({ state: "blocked", pending: 1 });
  await channel.assertQueue("out");
  await until(async () => (await http.ask("GET", `queues/%2F/${former}`)).status === 404);
  // Until then, both leaders may collect a message.
  await publish(other, "after");
  await expect
    .poll(() => http.get("queues/%2F/out"), { message: "the forwarded messages" })
    .toMatchObject({ messages: 2 });
});
