import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { ownTime } from "@amqp/harness/own-time.ts";
import { needs } from "@amqp/harness/platform.ts";
import { afterEach, describe, expect, it } from "vitest";
import { bytes, fill, NONE, type Opened, Outcomes, open, Pulled, sleep, text, until } from "./harness.ts";
import { stored } from "./stored.ts";

const MIB = 1024 * 1024;
/** Milliseconds. A NATS server that is told to wait for less must be done long before. */
const DEFAULT_BUS_TIMEOUT = 30_000;

describe("publishes", () => {
  let server: NatsServer | undefined;
  let opened: Opened | undefined;

  afterEach(async () => {
    await opened?.close();
    await server?.stop();
    opened = undefined;
    server = undefined;
  });

  async function start(options = {}, domain = ""): Promise<{ server: NatsServer; opened: Opened }> {
    server = await startNats({ conf: `max_payload: 8MB\n${domain && `jetstream { domain: ${domain} }`}` });
    opened = await open(server, options);
    return { server, opened };
  }

  /** The two connections hear of a crash one after the other. */
  async function publishingLost({ log }: Opened): Promise<void> {
    await until(() => log.lines.some((line) => line.includes("(publishing): connection lost")));
  }

  async function readAll(name: string, count: number): Promise<number[]> {
    const sink = new Pulled();
    const js = opened?.js;
    if (js === undefined) throw new Error("no NATS");
    const line = js.openPull(name, sink);
    line.request(count, true);
    await until(() => sink.messages.length === count);
    await line.drain();
    return sink.messages.map((message) => Number(text(message.body)));
  }

  it("keeps the order of 30,000 handed over at once, each answered once", async () => {
    const { js, told } = (await start()).opened;
    await js.createConsumer({ queue: "many", filters: ["amqp._.many"], revision: 1, queueId: 1 });
    const outcomes = new Outcomes();
    for (let i = 0; i < 30_000; i++) js.publish("amqp._.many", NONE, [bytes(String(i))], outcomes, i);
    expect(js.hasCapacity).toBe(false);
    await until(() => outcomes.of.size === 30_000);
    expect(outcomes.count("stored")).toBe(30_000);
    expect(outcomes.twice).toBe(0);
    expect(js.hasCapacity).toBe(true);
    expect(told.events).toContain("room");
    const read = await readAll("many", 30_000);
    expect(read).toEqual(read.map((_, i) => i));
  });

  it("closes the window at 4,000 messages or 512 KiB, which grow on a fast link", async () => {
    const { js } = (await start()).opened;
    const outcomes = new Outcomes();
    for (let i = 0; i < 3_999; i++) js.publish("amqp._.w", NONE, [], outcomes, i);
    expect(js.hasCapacity).toBe(true);
    js.publish("amqp._.w", NONE, [], outcomes, 3_999);
    expect(js.hasCapacity).toBe(false);
    await until(() => outcomes.of.size === 4_000);
    expect(js.hasCapacity).toBe(true);
    let sent = 4_000;
    const fillWindow = async () => {
      const before = sent;
      while (js.hasCapacity) js.publish("amqp._.w", NONE, [new Uint8Array(MIB / 8)], outcomes, sent++);
      await until(() => outcomes.count("stored") === sent);
      return (sent - before) / 8;
    };
    expect(await fillWindow()).toBeLessThanOrEqual(0.5);
    // Only an answer behind a filled window shows the rate of the link.
    await until(async () => {
      js.publish("amqp._.w", NONE, [new Uint8Array(MIB / 2)], outcomes, sent++);
      return (await fillWindow()) > 0.5;
    });
  });

  it("takes a message of exactly the greatest size, and refuses one octet more", async () => {
    const { js } = (await start()).opened;
    await js.createConsumer({ queue: "size", filters: ["amqp._.size"], revision: 1, queueId: 1 });
    const outcomes = new Outcomes();
    const properties = new Uint8Array(100);
    const most = js.maxPayload - js.encodedSize(properties.length);
    js.publish("amqp._.size", properties, [new Uint8Array(most)], outcomes, 1);
    js.publish("amqp._.size", properties, [new Uint8Array(most + 1)], outcomes, 2);
    js.publish("amqp._.size", NONE, [], outcomes, 3);
    await until(() => outcomes.of.size === 3);
    expect(Object.fromEntries(outcomes.of)).toEqual({ 1: "stored", 2: "refused", 3: "stored" });
    // Headers stop at 64 KiB: what would not fit is never within maxPayload.
    expect(js.encodedSize(49_000)).toBeLessThan(65_535);
    expect(js.encodedSize(49_200)).toBe(Number.POSITIVE_INFINITY);
    js.publish("amqp._.size", new Uint8Array(49_000), [], outcomes, 4);
    await until(() => outcomes.of.has(4));
    expect(outcomes.of.get(4)).toBe("stored");
  });

  it("reports a full stream, refuses publishes, and accepts them again when it has room", async () => {
    const { js, told } = (await start({ maxBytes: 4 * MIB })).opened;
    await js.createConsumer({ queue: "full", filters: ["amqp._.full"], revision: 1, queueId: 1 });
    const outcomes = new Outcomes();
    for (let i = 0; i < 100; i++) js.publish("amqp._.full", NONE, [new Uint8Array(100_000)], outcomes, i);
    await until(() => outcomes.of.size === 100);
    const stored = outcomes.count("stored");
    expect(stored).toBeGreaterThan(30);
    expect(outcomes.count("full")).toBe(100 - stored);
    expect(told.events.filter((event) => event.startsWith("full"))).toEqual(["full true"]);
    // What was stored is a prefix: nothing slipped in after the first refusal.
    expect([...outcomes.of].filter(([, outcome]) => outcome === "stored").every(([tag]) => tag < stored)).toBe(true);
    await sleep(600);
    expect(told.events).not.toContain("full false");
    const sink = new Pulled();
    const line = js.openPull("full", sink);
    sink.onMessage = (message) => js.settle(message.ackSubject, "ack");
    line.request(stored, true);
    await until(() => sink.messages.length === stored);
    await js.trim(await js.lastSequence(), () => undefined);
    await until(() => told.events.includes("full false"));
    await line.drain();
    const again = new Outcomes();
    js.publish("amqp._.full", NONE, [new Uint8Array(100_000)], again, 1);
    await until(() => again.of.size === 1);
    expect(again.of.get(1)).toBe("stored");
  });

  it("answers everything through kill -9: unknown or stored, held ones in order after", async () => {
    const { server, opened } = await start();
    const { js, told } = opened;
    await js.createConsumer({ queue: "kill", filters: ["amqp._.kill"], revision: 1, queueId: 1 });
    const outcomes = new Outcomes();
    let next = 0;
    const publish = (count: number): void => {
      for (let i = 0; i < count; i++) js.publish("amqp._.kill", NONE, [bytes(String(next))], outcomes, next++);
    };
    publish(3_000);
    await until(() => outcomes.of.size > 500);
    publish(3_000);
    const killed = server.kill();
    publish(100);
    await killed;
    await publishingLost(opened);
    expect(told.events).toContain("away");
    expect(js.isConnected).toBe(false);
    expect(js.hasCapacity).toBe(false);
    // Everything that was in flight is answered by now; what comes next is held.
    const answered = outcomes.of.size;
    const firstHeld = next;
    publish(500);
    await sleep(300);
    expect(outcomes.of.size).toBe(answered);
    await server.restart();
    await until(() => outcomes.of.size === next);
    await until(() => told.events.includes("back true"));
    expect(js.isConnected).toBe(true);
    expect(outcomes.twice).toBe(0);
    for (let tag = firstHeld; tag < next; tag++) expect(outcomes.of.get(tag)).toBe("stored");
    expect(outcomes.count("refused")).toBe(0);
    // Stored means stored, and the order is the order of the calls.
    const total = await stored(js);
    const read = await readAll("kill", total);
    expect(read).toEqual([...read].sort((a, b) => a - b));
    expect(new Set(read).size).toBe(read.length);
    const present = new Set(read);
    for (const [tag, outcome] of outcomes.of) if (outcome === "stored") expect(present.has(tag)).toBe(true);
  });

  it("keeps pulls, settlements and requests going through a restart", async () => {
    const { server, opened } = await start();
    const { js, told } = opened;
    await js.createConsumer({ queue: "on", filters: ["amqp._.on"], revision: 1, queueId: 1 });
    await fill(js, "amqp._.on", 10);
    const sink = new Pulled();
    const line = js.openPull("on", sink);
    line.request(20, true);
    await until(() => sink.messages.length === 10);
    // NATS writes a cursor's state about ten times a second: what it delivered just before would be new to it.
    await sleep(500);
    await server.kill();
    await until(() => told.events.includes("away"));
    await until(() => sink.ends.length > 0);
    expect(sink.ends.every((end) => end.why === "lost")).toBe(true);
    expect(sink.ends.reduce((sum, end) => sum + end.missing, 0)).toBeLessThanOrEqual(10);
    // While it is away: settlements are kept, asks and requests wait.
    for (const message of sink.messages) js.settle(message.ackSubject, "ack");
    line.request(5, true);
    const state = js.consumerState("on");
    await sleep(200);
    await server.restart();
    await state;
    await until(() => told.events.some((event) => event.startsWith("back")));
    await js.settled("on");
    expect(await js.consumerState("on")).toMatchObject({ ackPending: 0, pending: 0 });
    await fill(js, "amqp._.on", 5);
    await until(() => sink.messages.length === 15);
    await line.drain();
  });

  it("holds publishes while the stream has no leader, and stores them in order afterwards", async () => {
    const { opened } = await start();
    const { js, told, delivering } = opened;
    await js.createConsumer({ queue: "lead", filters: ["amqp._.lead"], revision: 1, queueId: 1 });
    const config = (await delivering.request("$JS.API.STREAM.INFO.AMQP")).json<{ config: object }>().config;
    await fill(js, "amqp._.lead", 3);
    // No stream takes these subjects for a while: the server answers 503, as it does without a leader.
    const moved = { ...config, subjects: ["elsewhere.>"] };
    await delivering.request("$JS.API.STREAM.UPDATE.AMQP", JSON.stringify(moved));
    const outcomes = new Outcomes();
    for (let i = 3; i < 1_000; i++) js.publish("amqp._.lead", NONE, [bytes(String(i))], outcomes, i);
    await until(() => told.events.includes("stalled true"));
    expect(js.hasCapacity).toBe(false);
    for (let i = 1_000; i < 1_500; i++) js.publish("amqp._.lead", NONE, [bytes(String(i))], outcomes, i);
    await sleep(1_500);
    expect(outcomes.of.size).toBe(0);
    await delivering.request("$JS.API.STREAM.UPDATE.AMQP", JSON.stringify(config));
    await until(() => outcomes.of.size === 1_497);
    expect(outcomes.count("stored")).toBe(1_497);
    expect(told.events.filter((event) => event.startsWith("stalled"))).toEqual(["stalled true", "stalled false"]);
    await until(() => js.hasCapacity);
    const read = await readAll("lead", 1_500);
    expect(read).toEqual(read.map((_, i) => i));
  });

  it("refuses publishes that no leader accepted within the NATS timeout, and then lets publishers retry", async () => {
    const { opened } = await start({ natsTimeout: 1_500 });
    const { js, told, delivering } = opened;
    const config = (await delivering.request("$JS.API.STREAM.INFO.AMQP")).json<{ config: object }>().config;
    await delivering.request("$JS.API.STREAM.UPDATE.AMQP", JSON.stringify({ ...config, subjects: ["elsewhere.>"] }));
    const outcomes = new Outcomes();
    for (let i = 0; i < 10; i++) js.publish("amqp._.x", NONE, [], outcomes, i);
    const since = ownTime();
    await until(() => outcomes.of.size === 10);
    expect(ownTime() - since).toBeLessThan(DEFAULT_BUS_TIMEOUT);
    // One publish at a time is repeated. If the timeout passes before NATS has answered it, its outcome is unknown.
    expect(outcomes.count("unknown")).toBeLessThanOrEqual(1);
    expect(outcomes.count("refused") + outcomes.count("unknown")).toBe(10);
    await until(() => js.hasCapacity);
    expect(told.events).toEqual(["stalled true", "stalled false", "room"]);
    await delivering.request("$JS.API.STREAM.UPDATE.AMQP", JSON.stringify(config));
    js.publish("amqp._.x", NONE, [], outcomes, 10);
    await until(() => outcomes.of.size === 11);
    expect(outcomes.of.get(10)).toBe("stored");
  });

  it("serves in a JetStream domain", async () => {
    const { js } = (await start({ domain: "hub" }, "hub")).opened;
    await js.createConsumer({ queue: "domain", filters: ["amqp._.domain"], revision: 1, queueId: 1 });
    await fill(js, "amqp._.domain", 3);
    expect(await readAll("domain", 3)).toEqual([0, 1, 2]);
    await js.settled("domain");
    expect(await js.consumerState("domain")).toMatchObject({ ackPending: 3 });
  });

  it("refuses held publishes after the NATS timeout", async () => {
    const { server, opened } = await start({ natsTimeout: 1_500 });
    const { js } = opened;
    await server.kill();
    await publishingLost(opened);
    const outcomes = new Outcomes();
    for (let i = 0; i < 10; i++) js.publish("amqp._.x", NONE, [], outcomes, i);
    const since = ownTime();
    await expect(js.lastSequence()).rejects.toMatchObject({ name: "BusError" });
    await until(() => outcomes.of.size === 10);
    expect(ownTime() - since).toBeLessThan(DEFAULT_BUS_TIMEOUT);
    expect(outcomes.count("refused")).toBe(10);
  });

  it("reports an unanswered publish as unknown", async () => {
    const { server, opened } = await start({ natsTimeout: 1_000 });
    const { js } = opened;
    const outcomes = new Outcomes();
    needs("POSIX signals");
    server.freeze();
    await sleep(100); // the signal takes a moment to reach every thread of a busy machine
    const since = ownTime();
    js.publish("amqp._.x", NONE, [], outcomes, 1);
    await until(() => outcomes.of.size === 1);
    server.thaw();
    expect(ownTime() - since).toBeLessThan(DEFAULT_BUS_TIMEOUT);
    expect(outcomes.of.get(1)).toBe("unknown");
    await sleep(200);
    expect(outcomes.twice).toBe(0);
  });
});
