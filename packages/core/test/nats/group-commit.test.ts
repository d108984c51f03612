import { startNats } from "@amqp/harness/nats/server.ts";
import { needs } from "@amqp/harness/platform.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { expect, it, onTestFinished } from "vitest";
import { bytes, NONE, Outcomes, open, until } from "./harness.ts";

const SUBJECT = "amqp._.q";

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

async function start(configuration: string = "") {
  const server = await startNats({ conf: `max_payload: 8MB\n${configuration}` });
  const { js, told, delivering, close } = await open(server, { groupCommit: true });
  onTestFinished(async () => {
    await close();
    await server.stop();
  });
  const { streams } = await jetstreamManager(delivering);
  const outcomes = new Outcomes();
  const publish = (numbers: readonly number[], subject: string = SUBJECT): void => {
    for (const number of numbers) js.publish(subject, NONE, [bytes(`${number}`)], outcomes, number);
  };
  /** The stream's content, once so many publishes are answered. */
  const stored = async (answers: number): Promise<{ numbers: number[]; batches: number }> => {
    await until(() => outcomes.of.size === answers);
    expect(outcomes.twice).toBe(0);
    const { last_seq } = (await streams.info("AMQP")).state;
    const messages = await Promise.all(range(1, last_seq + 1).map((seq) => streams.getMessage("AMQP", { seq })));
    const batches = messages.filter((message) => message?.header.has("Nats-Batch-Commit")).length;
    return { numbers: messages.map((message) => Number(message?.string())), batches };
  };
  return { server, js, told, streams, outcomes, publish, stored };
}

it("stores many publishes as batches and few singly, in order with a transaction between them", async () => {
  const { js, publish, stored, outcomes } = await start();
  publish(range(0, 600));
  const committed = js.publishAll([{ subject: SUBJECT, properties: NONE, format: "amqp-0-9-1", body: [bytes("600")] }]);
  publish(range(601, 605));
  expect(await committed).toBe("stored");
  expect(await stored(604)).toEqual({ numbers: range(0, 605), batches: 2 });
  expect(outcomes.count("stored")).toBe(604);
});

it("sends a message singly that has no room for the headers of a batch", async () => {
  const { js, publish, outcomes } = await start("max_payload: 4096");
  publish(range(0, 20));
  js.publish(SUBJECT, NONE, [new Uint8Array(js.maxPayload - js.encodedSize(NONE.length))], outcomes, 20);
  await until(() => outcomes.of.size === 21);
  expect([...outcomes.of]).toEqual(range(0, 21).map((number) => [number, "stored"]));
});

it("stores the part of a batch that fits into the stream", async () => {
  const { streams, publish, stored, outcomes } = await start();
  await streams.update("AMQP", { max_msgs: 30 });
  publish(range(0, 520));
  expect((await stored(520)).numbers).toEqual(range(0, 30));
  expect([outcomes.count("stored"), outcomes.count("full")]).toEqual([30, 490]);
});

it.each([0, 20, 39])("stores the rest of a batch whose message %i is not permitted", async (denied) => {
  const user = '{ user: a, password: b, permissions: { publish: { deny: ["amqp._.secret"] } } }';
  const { publish, stored, outcomes } = await start(`authorization { users: [${user}] }\nno_auth_user: a`);
  for (const number of range(0, 40)) publish([number], number === denied ? "amqp._.secret" : SUBJECT);
  expect((await stored(40)).numbers).toEqual(range(0, 40).toSpliced(denied, 1));
  expect([outcomes.count("stored"), outcomes.of.get(denied)]).toEqual([39, "denied"]);
});

it("keeps the order while the stream has no leader", async () => {
  const { streams, told, publish, stored } = await start();
  await streams.update("AMQP", { subjects: ["elsewhere.>"] });
  publish(range(0, 600));
  await until(() => told.events.includes("stalled true"));
  await streams.update("AMQP", { subjects: ["amqp.>"] });
  expect((await stored(600)).numbers).toEqual(range(0, 600));
});

it("repeats the batch that a killed server had, and stores the waiting publishes afterwards", async () => {
  const { server, js, publish, stored, outcomes } = await start();
  needs("POSIX signals");
  server.freeze();
  publish(range(0, 550));
  await new Promise(setImmediate);
  await server.kill();
  await server.restart();
  await until(() => js.isConnected);
  expect((await stored(550)).numbers).toEqual(range(0, 550));
  expect(outcomes.count("stored")).toBe(550);
});
