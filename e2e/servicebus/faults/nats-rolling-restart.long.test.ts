// Each of three NATS servers stops in turn, under clients that never retry.
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage } from "@amqp/codec10";
import { expect, it, onTestFinished } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, entityFile, putToken } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const LOCKED = 1_000;
const PAUSE_MS = 40;

it("sends, settlements, renewals and commits succeed once each, in order", async () => {
  const cluster = await NatsCluster.start();
  const queues = ["locked", "committed", "scheduled"].map((Name) => ({ Name, Properties: { LockDuration: "PT5M" } }));
  const file = entityFile(queues, [{ Name: "news", Subscriptions: [{ Name: "a" }, { Name: "b" }] }]);
  const gateway = await bootGateway({
    env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: file },
  });
  const client = connect(connectionString(gateway.port));
  const own = await Transactor.connect(gateway.port, putToken(gateway.port));
  let isOver = false;
  onTestFinished(async () => {
    isOver = true;
    own.destroy();
    await gateway.stop();
    await cluster.stop();
  });
  const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
  await client.createSender("locked").sendMessages(range(LOCKED).map((body) => ({ body })));
  const receiver = client.createReceiver("locked", { maxAutoLockRenewalDurationInMs: 0 });
  const locked = await receiver.receiveMessages(LOCKED);
  while (locked.length < LOCKED) locked.push(...(await receiver.receiveMessages(LOCKED - locked.length)));
  const [news, scheduled, link] = [
    await own.sender("news"),
    client.createSender("scheduled"),
    await own.sender("committed"),
  ];
  const numbers: number[] = [];
  const steps = {
    send: (n: number) =>
      Promise.all(
        [0, 1, 2].map((at) =>
          own
            .sendOctets(news, encodeMessage({ body: Buffer.from(`${3 * n + at}`) }))
            .then(({ type }) => expect(type).toBe("accepted")),
        ),
      ),
    schedule: async (body: number) =>
      numbers.push(...(await scheduled.scheduleMessages({ body }, new Date(Date.now() + 3_600_000))).map(Number)),
    commit: async (n: number) => {
      const id = await own.declare();
      await own.send(link, `${n}`, id);
      expect(await own.discharge(id)).toEqual({ type: "accepted" });
    },
    settle: async (n: number) => {
      for (const message of locked.slice(n, n + 1)) {
        await receiver.renewMessageLock(message);
        await (n % 2 === 0 ? receiver.deadLetterMessage(message) : receiver.completeMessage(message));
      }
    },
  };
  const counts = { send: 0, schedule: 0, commit: 0, settle: 0 };
  const names = Object.keys(counts) as (keyof typeof counts)[];
  const errors: string[] = [];
  const running = names.map(async (name) => {
    for (; !isOver; counts[name]++) {
      await steps[name](counts[name]).catch((error: unknown) => errors.push(`${name}: ${error}`));
      await sleep(PAUSE_MS);
    }
  });
  const progress = (from = { ...counts }): Promise<unknown> =>
    until(() => names.every((name) => counts[name] > from[name] + 2));

  for (const [at, server] of cluster.servers.entries()) {
    await cluster.whole(["AMQP_SB"]);
    await progress();
    // A server that hangs before it dies leaves writes unanswered.
    if (at > 0) server.freeze();
    await sleep(5 * PAUSE_MS);
    await server.kill(at > 0 ? "SIGKILL" : "SIGTERM");
    await progress();
    await server.start();
  }
  isOver = true;
  await Promise.all(running);
  await cluster.whole(["AMQP_SB"]);

  const peek = async (path: string, field: "body" | "sequenceNumber" = "body"): Promise<number[]> => {
    const [peeker, found] = [client.createReceiver(path), [] as number[]];
    for (;;) {
      const page = await peeker.peekMessages(1_000);
      if (page.length === 0) return found;
      found.push(...page.map((message) => Number(message[field])));
    }
  };
  expect(errors).toEqual([]);
  expect(await peek("news/Subscriptions/b")).toEqual(range(3 * counts.send));
  expect(await peek("scheduled", "sequenceNumber")).toEqual(numbers);
  expect(await peek("committed")).toEqual(range(counts.commit));
  expect(await peek("locked/$DeadLetterQueue")).toEqual(
    locked.slice(0, counts.settle).flatMap(({ body }, n) => (n % 2 === 0 ? body : [])),
  );
});
