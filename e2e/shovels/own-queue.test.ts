// A shovel from an exchange keeps its messages in a queue of its own, and cannot feed itself.
import { afterEach, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, stateOf, toNats } from "./call-fixtures.ts";
import { EVENTS, leaderAndOther, serve } from "./site.ts";

afterEach(releaseAll);

type Site = Awaited<ReturnType<typeof serve>>;

const shovel = (more: object = {}) => ({
  ...{ "src-uri": "amqp://", "src-exchange": "amq.topic", "src-exchange-key": "#" },
  ...{ "dest-uri": "amqp://", "dest-exchange": "missing", "reconnect-delay": 1, ...more },
});
const TO_QUEUE = { "dest-exchange": undefined, "dest-queue": "out" };
const ownQueues =
  ({ http }: Site) =>
  async () =>
    (await http.get("queues")).filter(({ name }: { name: string }) => name.startsWith("amq.gen-"));

async function publish({ channel }: Site, texts: readonly string[], key = "key"): Promise<void> {
  for (const text of texts) channel.publish("amq.topic", key, Buffer.from(text));
  await channel.waitForConfirms();
}

it("keeps its messages through a restart, an edit and a crash, and leaves no queue when it is deleted", async () => {
  const site = await leaderAndOther({ NATS_URL: (await startNats()).url });
  const { http, channel, leader } = site;
  const texts = numbered("kept", 4);
  await define(http, "s", shovel(), "blocked");
  await publish(site, texts.slice(0, 1));
  await http.ask("DELETE", "shovels/vhost/%2F/s/restart");
  await publish(site, texts.slice(1, 2));
  await http.ask("PUT", "parameters/shovel/%2F/s", { value: shovel({ "src-exchange-key": "key" }) });
  await publish(site, texts.slice(2, 3));
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "blocked", pending: 3 });
  await leader.crash();
  await publish(site, texts.slice(3));
  await channel.assertQueue("out");
  await http.ask("PUT", "parameters/shovel/%2F/s", { value: shovel({ ...TO_QUEUE, "src-exchange-key": "new" }) });
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "running", forwarded: 4 });
  await publish(site, ["unbound"]);
  await publish(site, ["bound"], "new");
  await expect.poll(stateOf(http, "s")).toMatchObject({ forwarded: 5 });
  expect(await drain(channel, "out")).toEqual([...texts, "bound"]);
  await http.ask("DELETE", "parameters/shovel/%2F/s");
  await expect.poll(ownQueues(site)).toEqual([]);
});

it("keeps its messages through a stop of the only gateway", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const before = await serve(env);
  const texts = numbered("kept", 5);
  await define(before.http, "s", shovel(), "blocked");
  await publish(before, texts);
  await expect.poll(stateOf(before.http, "s")).toMatchObject({ state: "blocked", pending: 5 });
  await before.gateway.stop();
  expect((await runCommand(["shovel", "list"], env)).out).toMatch(/s +terminated +- +- +no gateway is running/);
  const { http, channel } = await serve(env);
  await channel.assertQueue("out");
  await http.ask("PUT", "parameters/shovel/%2F/s", { value: shovel(TO_QUEUE) });
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "running", forwarded: 5 });
  expect(await drain(channel, "out")).toEqual(texts);
});

it("towards NATS, misses no event that is published while it restarts", async () => {
  const server = await startNats();
  const site = await serve({ NATS_URL: server.url });
  const nats = await server.connect();
  const received = new Set<string>();
  nats.subscribe("out", { callback: (_, event) => void received.add(event.string()) });
  await nats.flush();
  const source = { "src-queue": undefined, "src-exchange": "amq.topic", "src-exchange-key": "#" };
  await define(site.http, "s", toNats("", "out", { ...EVENTS, ...source }));
  const texts = numbered("event", 300);
  for (let start = 0; start < texts.length; start += 100) {
    const restart = site.http.ask("DELETE", "shovels/vhost/%2F/s/restart");
    for (const text of texts.slice(start, start + 100)) await publish(site, [text]);
    expect((await restart).status).toBe(204);
  }
  await expect.poll(() => texts.filter((text) => !received.has(text))).toEqual([]);
});

it("deleted after its gateway has crashed, it leaves its waiting messages in a queue that fills no more", async () => {
  const site = await leaderAndOther({ NATS_URL: (await startNats()).url });
  await define(site.http, "s", shovel(), "blocked");
  await publish(site, ["waiting"]);
  await site.leader.crash();
  expect((await site.http.ask("DELETE", "parameters/shovel/%2F/s")).status).toBe(204);
  await expect.poll(() => site.http.get("exchanges/%2F/amq.topic/bindings/source")).toEqual([]);
  await publish(site, ["later"]);
  const [{ name }] = await ownQueues(site)();
  expect(await drain(site.channel, name)).toEqual(["waiting"]);
  await expect.poll(ownQueues(site)).toEqual([]);
});

it("binds again when its exchange is declared again, and its deletion names the messages that it leaves", async () => {
  const site = await serve({});
  const { http, channel } = site;
  await channel.assertExchange("source", "fanout");
  await define(http, "s", shovel({ "src-exchange": "source" }), "blocked");
  await channel.deleteExchange("source");
  await expect.poll(stateOf(http, "s")).toMatchObject({ reason: expect.stringContaining("'source'") });
  await channel.assertExchange("source", "fanout");
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "blocked" });
  channel.publish("source", "", Buffer.from("again"));
  await expect.poll(stateOf(http, "s")).toMatchObject({ pending: 1 });
  const { out } = await runCommand(["shovel", "delete", "s"], { NATS_URL: site.gateway.natsUrl });
  expect(out).toContain("left up to 1 message in the queue amq.gen-shovel-");
});

it("an edit to another source names the messages that it leaves", async () => {
  const { http, channel, gateway } = await serve({});
  await define(http, "s", shovel({ "src-exchange": "amq.fanout" }), "blocked");
  channel.publish("amq.fanout", "", Buffer.from("waits"));
  await expect.poll(stateOf(http, "s")).toMatchObject({ pending: 1 });
  const set = async (source: object) =>
    (await runCommand(["shovel", "set", "s", JSON.stringify(shovel(source))], { NATS_URL: gateway.natsUrl })).out;
  expect(await set({ "src-exchange": "amq.topic" })).toBe("");
  expect(await set({ "src-queue": "other", "src-exchange": undefined, "src-exchange-key": undefined })).toContain(
    "left up to 1 message in the queue amq.gen-shovel-",
  );
});

it("needs only the rights for server-named queues, and no client can declare its queue", async () => {
  const site = await serve({ AMQP_USER: "guest:guest" });
  const rights = "^(amq\\.gen-[\\w-]{22}|amq\\.topic|amq\\.default|out)$";
  await site.http.ask("PUT", "users/mover", { password: "p", tags: "" });
  await site.http.ask("PUT", "permissions/%2F/mover", { configure: rights, write: rights, read: rights });
  const uri = "amqp://mover:p@";
  await define(site.http, "s", shovel({ ...TO_QUEUE, "src-uri": uri, "dest-uri": uri, "src-delete-after": 2 }));
  const [{ name }] = await until(async () => {
    const queues = await ownQueues(site)();
    return queues.length > 0 && queues;
  });
  await publish(site, numbered("copy", 2));
  await expect.poll(ownQueues(site)).toEqual([]);
  expect(await drain(site.channel, "out")).toEqual(numbered("copy", 2));
  await expect(site.channel.assertQueue(name)).rejects.toMatchObject({ code: 403 });
});

it.for([
  ["no destination", { "dest-exchange": undefined }],
  ["its source exchange", { "dest-exchange": "amq.topic" }],
] as const)("with %s, it is blocked and multiplies nothing", async ([, more]) => {
  const site = await serve({});
  await define(site.http, "s", shovel(more));
  await publish(site, ["once"]);
  const blocked = { state: "blocked", forwarded: 0, pending: 1, reason: expect.stringContaining("leads back") };
  await expect.poll(stateOf(site.http, "s")).toMatchObject(blocked);
});
