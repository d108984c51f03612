// A paused shovel takes no messages, which collect in its source.
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { startNats } from "../harness/nats/server.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, fromNats, stateOf, toNats } from "./call-fixtures.ts";
import { HERE, shovelSite } from "./shared-site.ts";
import { EVENTS, serve } from "./site.ts";

const site = shovelSite();
const { http, open, put, publish } = site;
const shovel = (more: object) => ({ "src-uri": HERE, "dest-uri": HERE, ...more });
const change = (name: string, verb: string) => http().ask("PUT", `shovels/%2F/${name}/${verb}`);

it.for(["queue", "exchange", "stream"])("a shovel from a %s keeps its messages and its count", async (name) => {
  const [channel, texts] = [await open(), numbered("message", 5)];
  await channel.assertExchange(name, "fanout");
  const stream = { ...EVENTS, "src-stream": "stream", "src-consumer": "c" };
  if (name === "stream") await (await site.streams()).add({ name, subjects: [name], retention: "interest" });
  const value =
    name === "stream" ? fromNats(name, "", stream) : shovel({ [`src-${name}`]: name, "src-delete-after": 9 });
  await define(http(), name, { ...value, "dest-queue": `${name}-out` });
  const send = async (sent: readonly string[]) => {
    if (name === "stream") for (const text of sent) await site.client().publish(name, text);
    else await publish(name === "queue" ? "" : name, name, sent);
  };
  await send(texts.slice(0, 2));
  await expect.poll(stateOf(http(), name)).toMatchObject({ forwarded: 2 });
  expect(await site.command("shovel", "pause", name)).toMatchObject({ code: 0 });
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "paused", paused: true });
  await send(texts.slice(2));
  if (name === "queue") expect(await channel.checkQueue(name)).toMatchObject({ messageCount: 3, consumerCount: 0 });
  else await expect.poll(stateOf(http(), name)).toMatchObject({ state: "paused", forwarded: 2, pending: 3 });
  expect((await site.command("status")).out).toContain(`paused    shovel ${name}`);
  expect((await change(name, "resume")).status).toBe(204);
  const remaining = name === "stream" ? "unlimited" : 4;
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running", forwarded: 5, remaining });
  expect(await drain(channel, `${name}-out`)).toEqual(texts);
});

it("a pause returns the messages that a blocked shovel holds, and its source does not expire", async () => {
  const channel = await open();
  await channel.assertQueue("held", { expires: 3_000 });
  await put("held", shovel({ "src-queue": "held", "dest-exchange": "amq.direct", "dest-exchange-key": "unbound" }));
  await publish("", "held", ["kept"]);
  await expect.poll(stateOf(http(), "held")).toMatchObject({ state: "blocked", pending: 1 });
  await change("held", "pause");
  await expect.poll(stateOf(http(), "held")).toMatchObject({ state: "paused", pending: 0 });
  await channel.assertQueue("unused", { expires: 4_000 });
  await expect.poll(async () => (await http().ask("GET", "queues/%2F/unused")).status).toBe(404);
  expect(await drain(channel, "held")).toEqual(["kept"]);
});

it("a shovel that counts its queue's length consumes again after a purge during its pause", async () => {
  const channel = await open();
  await channel.assertQueue("counted");
  await publish("", "counted", ["purged"]);
  const destination = { "dest-exchange": "amq.direct", "dest-exchange-key": "counted" };
  await put("counted", shovel({ "src-queue": "counted", "src-delete-after": "queue-length", ...destination }));
  await expect.poll(stateOf(http(), "counted")).toMatchObject({ state: "blocked", pending: 1 });
  await change("counted", "pause");
  await expect.poll(stateOf(http(), "counted")).toMatchObject({ state: "paused" });
  await channel.purgeQueue("counted");
  await change("counted", "resume");
  await expect.poll(stateOf(http(), "counted")).toMatchObject({ state: "running" });
  expect(await channel.checkQueue("counted")).toMatchObject({ consumerCount: 1 });
});

it("a shovel whose source cannot keep its messages is refused", async () => {
  const channel = await open();
  await channel.assertQueue("fleeting", { autoDelete: true });
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  const remote = shovel({ "src-uri": site.far(), "src-exchange": "amq.topic", "dest-queue": "out" });
  for (const [name, value, reason] of [
    ["calls", toNats("requests", "service"), "it carries calls"],
    ["subject", fromNats("events", "out", EVENTS), "set src-stream"],
    ["remote", remote, "name it in src-queue"],
    ["fleeting", shovel({ "src-queue": "fleeting", "dest-queue": "out" }), "auto-delete"],
    ["log", shovel({ "src-queue": "log", "dest-queue": "out" }), "stream queue"],
  ] as const) {
    await put(name, value);
    expect(await change(name, "pause")).toMatchObject({
      status: 400,
      body: { reason: expect.stringContaining(reason) },
    });
  }
  await put("edited", shovel({ "src-queue": "in", "dest-queue": "out" }));
  await change("edited", "pause");
  for (const value of [remote, shovel({ "src-queue": "log", "dest-queue": "out" })])
    expect((await put("edited", value)).body.reason).toContain("resume the shovel before this change");
  expect((await change("missing", "pause")).status).toBe(404);
});

it("a pause survives an edit, a restart and a failover", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const [leader, { http, channel }] = [await serve(env), await serve(env)];
  await define(http, "s", shovel({ "src-exchange": "amq.fanout", "dest-queue": "out" }));
  await http.ask("PUT", "shovels/%2F/s/pause");
  await http.ask("PUT", "parameters/shovel/%2F/s", {
    value: shovel({ "src-exchange": "amq.fanout", "dest-queue": "new" }),
  });
  await http.ask("DELETE", "shovels/vhost/%2F/s/restart");
  await leader.gateway.stop();
  channel.publish("amq.fanout", "", Buffer.from("kept"));
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "paused", pending: 1 });
  await http.ask("PUT", "shovels/%2F/s/resume");
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "running", forwarded: 1 });
  expect(await drain(channel, "new")).toEqual(["kept"]);
});
