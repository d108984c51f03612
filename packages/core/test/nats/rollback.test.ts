import { quietLog } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { Requests, RollbackGuard, readSequence, StreamRequests, unguarded } from "@amqp/jetstream/internal";
import { jetstreamManager } from "@nats-io/jetstream";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { Health } from "../../src/host/health.ts";
import { openJetStream } from "../../src/nats/jetstream.ts";

const log = quietLog;
const message = { subject: "amqp.x", properties: new Uint8Array(2), body: [] };

async function open() {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  const errors: Error[] = [];
  const connection = unguarded(publishing);
  const common = { stream: "AMQP", domain: undefined, log };
  const rollback = new RollbackGuard({ ...common, connection, rolledBack: (error) => errors.push(error) });
  const js = await openJetStream({
    ...common,
    publishing,
    delivering,
    root: "amqp",
    listener: new Health(log, 30_000),
    rollback,
  });
  onTestFinished(() => js.close());
  const single = () =>
    new Promise((resolve) =>
      js.publish(message.subject, message.properties, [], { published: (_, outcome) => resolve(outcome) }, 0),
    );
  const batch = () => js.publishAll([message, message]);
  const { streams } = await jetstreamManager(publishing);
  const loseAll = async () => {
    const { config } = await streams.info("AMQP");
    await streams.delete("AMQP");
    await streams.add(config);
  };
  return { js, rollback, connection, errors, single, batch, loseAll };
}

test.each(["single", "batch"] as const)("a %s publish on a reused sequence is not confirmed", async (kind) => {
  const site = await open();
  expect(await site.single()).toBe("stored");
  await site.loseAll();
  expect(await site[kind]()).toBe("unknown");
  expect(site.errors).toMatchObject([{ name: "StorageRolledBack" }]);
  expect(site.js.isConnected).toBe(false);
});

test("a rollback is found after other publishers have refilled the stream", async () => {
  const { js, rollback, connection, errors, single, loseAll } = await open();
  await single();
  const time = (await js.publishedAt(1)) ?? 0;
  rollback.sawMessage({ sequence: 1, time });
  expect(await rollback.check(connection)).toBe(true);
  await loseAll();
  await expect.poll(() => Date.now()).toBeGreaterThan(time + 5);
  await connection.client.request("amqp.x", "another message");
  expect(await rollback.check(connection)).toBe(false);
  expect(errors[0]?.message).toContain("has assigned sequence 1 again");
});

test("the state that a member of a leaderless stream reports is not used", async () => {
  const { connection } = await open();
  const answers = [
    { config: {}, state: { last_seq: 3 }, cluster: { name: "c" } },
    { config: {}, state: { last_seq: 9 }, cluster: { name: "c", leader: "n1" } },
  ];
  connection.client.subscribe("$JS.hub.API.>", {
    callback: (_, request) => void request.respond(JSON.stringify(answers.shift())),
  });
  await connection.client.flush();
  const requests = new Requests(connection, { domain: "hub", writeTimeout: 0, readTimeout: 30_000 });
  expect(await new StreamRequests(requests, "AMQP").state()).toMatchObject({ lastSequence: 9 });
});

test("the sequence of a PubAck is read whatever the stream and domain are called", async () => {
  const name = fc.oneof(fc.string(), fc.constantFrom("seq", 'q":1', '"seq":2'));
  await fc.assert(
    fc.property(name, fc.option(name, { nil: undefined }), fc.maxSafeNat(), (stream, domain, seq) => {
      expect(readSequence(Buffer.from(JSON.stringify({ stream, domain, seq, count: 5 })))).toBe(seq);
    }),
    { seed: 1 },
  );
});
