import { LARGE_PAYLOADS, type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { needs } from "@amqp/harness/platform.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { fill, type Opened, open, Pulled, sleep, text, until } from "./harness.ts";

describe("settlements", () => {
  let server: NatsServer;
  let opened: Opened;
  let serial = 0;

  beforeAll(async () => {
    server = await startNats(LARGE_PAYLOADS);
    opened = await open(server);
  });
  afterAll(async () => {
    await opened.close();
    await server.stop();
  });

  async function queue(messages: number): Promise<string> {
    const name = `s${++serial}`;
    await opened.js.createConsumer({ queue: name, filters: [`amqp._.${name}`], revision: serial, queueId: serial });
    if (messages > 0) await fill(opened.js, `amqp._.${name}`, messages);
    return name;
  }

  async function take(name: string, count: number): Promise<Pulled> {
    const sink = new Pulled();
    const line = opened.js.openPull(name, sink);
    line.request(count, false);
    await until(() => sink.messages.length + sink.ends.reduce((sum, end) => sum + end.missing, 0) === count);
    await line.drain();
    // On a busy machine a test may begin while the connection of the one before is still coming back.
    return sink.ends.some(({ why }) => why === "lost") && sink.messages.length === 0 ? take(name, count) : sink;
  }

  it("acks, then settled, then the state: never stale in 1,000 rounds", async () => {
    const { js } = opened;
    const name = await queue(2_000);
    const { messages } = await take(name, 2_000);
    expect(messages.length).toBe(2_000);
    let stale = 0;
    for (let round = 0; round < 1_000; round++) {
      for (let i = 0; i < 2; i++) js.settle(messages[round * 2 + i]?.ackSubject ?? "", "ack");
      await js.settled(name);
      const state = await js.consumerState(name);
      if (state?.ackPending !== 2_000 - (round + 1) * 2) stale++;
    }
    expect(stale).toBe(0);
  });

  it("naks, then settled, then a no-wait pull: always found, in the order of the naks", async () => {
    const { js } = opened;
    const name = await queue(50);
    for (let round = 0; round < 100; round++) {
      const { messages } = await take(name, 50);
      expect(messages.length).toBe(50);
      expect(messages.map((message) => Number(text(message.body)))).toEqual(messages.map((_, i) => i));
      expect(messages[0]?.attempts).toBe(round + 1);
      for (const message of messages) js.settle(message.ackSubject, "nak");
      await js.settled(name);
    }
  });

  it("delivers a message once for each nak, though the server gets the parts of one far apart", async () => {
    const { js, publishing } = opened;
    const name = await queue(1);
    const parts: Uint8Array[] = [];
    const spy = publishing.subscribe(`$JS.ACK.AMQP.${name}.>`, {
      callback: (_, { data }) => {
        if (text(data).startsWith("-NAK")) parts.push(data);
      },
    });
    await publishing.flush();
    js.settle((await take(name, 1)).messages[0]?.ackSubject ?? "", "nak");
    await until(() => parts.length === 2);
    spy.unsubscribe();

    const sink = new Pulled();
    const line = js.openPull(name, sink);
    line.request(5, true);
    await until(() => sink.messages.length === 1);
    for (const part of parts) {
      publishing.publish(sink.messages[0]?.ackSubject ?? "", part);
      await publishing.flush();
      await sleep(100);
    }
    expect(sink.messages.map(({ attempts }) => attempts)).toEqual([2, 3]);
    await line.drain();
  });

  it("keeps order through a requeue of messages that no first share holds", async () => {
    const { js } = opened;
    const name = await queue(0);
    await fill(js, `amqp._.${name}`, 200, 30_000);
    for (let round = 0; round < 3; round++) {
      const { messages } = await take(name, 200);
      expect(messages.map((message) => Number(text(message.body)))).toEqual(messages.map((_, i) => i));
      for (const message of messages) js.settle(message.ackSubject, "nak");
      await js.settled(name);
    }
  });

  it("redelivers a message at once after a crash of NATS, if it was nak'd a second before", async () => {
    const { js, told } = opened;
    const name = await queue(20);
    const { messages } = await take(name, 20);
    for (const message of messages) js.settle(message.ackSubject, "nak");
    await js.settled(name);
    // NATS flushes a cursor's state every 100 ms or so, and after a second they are due.
    await sleep(1_100);
    await server.kill();
    await server.restart();
    await until(() => told.events.includes("back true"));
    const again = await take(name, 20);
    expect(again.messages.map((message) => Number(text(message.body)))).toEqual(messages.map((_, i) => i));
    for (const message of again.messages) js.settle(message.ackSubject, "ack");
    await js.settled(name);
  });

  it("terminates, and restarts the ack wait, without a word lost", async () => {
    const { js } = opened;
    const name = await queue(3);
    const { messages } = await take(name, 3);
    js.settle(messages[0]?.ackSubject ?? "", "term");
    js.settle(messages[1]?.ackSubject ?? "", "progress");
    await js.settled(name);
    expect(await js.consumerState(name)).toMatchObject({ ackPending: 2, pending: 0 });
    // SWEEP's way: by sequence, nobody knows the token any more; not pending ones are ignored.
    const second = messages[1];
    const third = messages[2];
    if (second === undefined || third === undefined) throw new Error("no messages");
    js.nakOrphan(name, second.sequence, second.deliverySequence);
    js.nakOrphan(name, second.sequence - 1, second.deliverySequence - 1);
    js.nakOrphan(name, 999_999, 1);
    js.ackOrphan(name, third.sequence, third.deliverySequence);
    await js.settled(name);
    expect(await js.consumerState(name)).toMatchObject({ ackPending: 1 });
    const again = await take(name, 5);
    expect(again.messages.map((message) => message.sequence)).toEqual([second.sequence]);
    js.settle(again.messages[0]?.ackSubject ?? "", "ack");
    await js.settled(name);
    expect((await js.consumerState(name))?.ackPending).toBe(0);
  });

  it("resolves for a queue that is not there", async () => {
    expect(await opened.js.settled("nowhere")).toBe(true);
  });

  it("does not take a late answer for lost acknowledgements", async () => {
    const name = await queue(0);
    needs("POSIX signals");
    server.freeze();
    const settled = opened.js.settled(name);
    await sleep(1_200);
    server.thaw();
    expect(await settled).toBe(true);
  });
});
