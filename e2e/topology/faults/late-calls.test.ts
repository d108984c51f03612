// A gateway's call to the topology leader arrives late, as after a partition: the gateway has repeated it, and its
// client has gone on.

import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { openChannel } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";

/** Every object of a case has the case's `name`, and so has a queue that exists from the start unless `isBare`. */
type Step = (channel: ConfirmChannel, name: string) => Promise<unknown>;

interface Case {
  readonly isBare?: true;
  readonly prepare?: Step;
  readonly late: Step;
  readonly undo: Step;
  /** Resolves to `expected` before and after the late call. */
  readonly observe: Step;
  readonly expected: unknown;
}

const isFound = (check: Promise<unknown>) =>
  check.then(
    () => true,
    ({ code }) => code !== 404,
  );
const hasQueue: Step = (channel, name) => isFound(channel.checkQueue(name));
const hasExchange: Step = (channel, name) => isFound(channel.checkExchange(name));
const declareQueue: Step = (channel, name) => channel.assertQueue(name);
const deleteQueue: Step = (channel, name) => channel.deleteQueue(name);
const declareExchange: Step = (channel, name) => channel.assertExchange(name, "fanout");
const deleteExchange: Step = (channel, name) => channel.deleteExchange(name);
const bind: Step = (channel, name) => channel.bindQueue(name, "amq.direct", name);
const unbind: Step = (channel, name) => channel.unbindQueue(name, "amq.direct", name);
const bindExchange: Step = (channel, name) => channel.bindExchange(name, "amq.direct", name);
const unbindExchange: Step = (channel, name) => channel.unbindExchange(name, "amq.direct", name);
const consume: Step = (channel, name) => channel.consume(name, () => undefined, { consumerTag: name });
const cancel: Step = (channel, name) => channel.cancel(name);

const inTurn =
  (...steps: Step[]): Step =>
  async (channel, name) => {
    for (const step of steps) await step(channel, name);
  };
const relay = inTurn(declareExchange, (channel, name) => channel.bindQueue(name, name, ""));
const store: Step = (channel, name) => {
  channel.sendToQueue(name, Buffer.from("confirmed"));
  return channel.waitForConfirms();
};
const isRouted: Step = async (channel, name) => {
  channel.publish("amq.direct", name, Buffer.from("routed"));
  await channel.waitForConfirms();
  return (await drain(channel, name)).length > 0;
};
const isInUse: Step = (channel, name) =>
  channel
    .consume(name, () => undefined, { exclusive: true })
    .then(
      ({ consumerTag }) => channel.cancel(consumerTag).then(() => false),
      ({ code }) => code === 403,
    );

/** By the leader's operation. */
const CASES: Readonly<Record<string, Case>> = {
  declareQueue: {
    isBare: true,
    late: (channel, name) => channel.assertQueue(name, { exclusive: true }),
    undo: deleteQueue,
    observe: hasQueue,
    expected: false,
  },
  deleteQueue: {
    late: deleteQueue,
    undo: inTurn(declareQueue, store),
    observe: (channel, name) => channel.checkQueue(name).then(({ messageCount }) => messageCount, String),
    expected: 1,
  },
  declareExchange: { late: declareExchange, undo: deleteExchange, observe: hasExchange, expected: false },
  deleteExchange: {
    prepare: declareExchange,
    late: deleteExchange,
    undo: declareExchange,
    observe: hasExchange,
    expected: true,
  },
  bind: { late: bind, undo: unbind, observe: isRouted, expected: false },
  unbind: { prepare: bind, late: unbind, undo: bind, observe: isRouted, expected: true },
  bindExchange: { prepare: relay, late: bindExchange, undo: unbindExchange, observe: isRouted, expected: false },
  unbindExchange: {
    prepare: inTurn(relay, bindExchange),
    late: unbindExchange,
    undo: bindExchange,
    observe: isRouted,
    expected: true,
  },
  consume: { late: consume, undo: cancel, observe: isInUse, expected: false },
  consumed: { prepare: consume, late: cancel, undo: consume, observe: isInUse, expected: true },
};

const observed = new Map<string, unknown[]>();

afterAll(releaseAll);

// All cases share the time after which a call is repeated.
beforeAll(async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const leader = await bootGateway({ env: { NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq" } });
  const follower = await bootGateway({ env: { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq" } });
  const delayed: (() => void)[] = [];
  const armed = new Set<string>();
  tap.intercept = ({ command }, send) => {
    const [, operation = ""] = /"lead\.(\w+)"/.exec(command) ?? [];
    const isDelayed = command.includes(`"case-${operation}"`) && armed.delete(operation);
    if (isDelayed) delayed.push(() => send(command));
    return isDelayed;
  };
  const forEachCase = (run: (each: Case, operation: string, name: string) => Promise<unknown>) =>
    Promise.all(Object.entries(CASES).map(([operation, each]) => run(each, operation, `case-${operation}`)));
  const observeAll = () =>
    forEachCase(async ({ observe }, operation, name) => {
      const result = await observe(await openChannel(leader.url), name);
      observed.set(operation, [...(observed.get(operation) ?? []), result]);
    });

  await forEachCase(async ({ isBare, prepare, late, undo }, operation, name) => {
    const channel = await openChannel(follower.url);
    if (isBare !== true) await declareQueue(channel, name);
    await prepare?.(channel, name);
    armed.add(operation);
    await inTurn(late, undo)(channel, name);
  });
  expect(delayed).toHaveLength(Object.keys(CASES).length);
  await observeAll();
  for (const send of delayed) send();
  await sleep(2_000);
  await observeAll();
});

it.for(Object.entries(CASES))("a late %s changes nothing", ([operation, { expected }]) => {
  expect(observed.get(operation)).toEqual([expected, expected]);
});
