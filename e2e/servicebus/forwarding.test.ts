// What becomes of a message whose forwarding target cannot take it: each kind of source against each state of the
// target. Entities are changed on one gateway, and clients use another.

import { encodeMessage, fields } from "@amqp/codec10";
import type { RestMessage } from "@amqp/servicebus";
import { ServiceBusClient } from "@azure/service-bus";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { type BusGateway, startBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect, putToken, receiveOne } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const BODY = "x".repeat(60_000);
const SMALL = { MaxSizeInMegabytes: "1" };
const ACCEPTED = { type: "accepted" };

let admin: BusGateway["administration"];
let gateway: BusGateway;
let observer: ServiceBusClient;
let cases = 0;

beforeAll(async () => {
  const { url } = await startNats();
  const gateways = [await startBusGateway(url), await startBusGateway(url)] as const;
  [{ administration: admin }, gateway] = gateways;
  observer = new ServiceBusClient(gateway.connection);
  return () => observer.close().then(() => Promise.all(gateways.map((gateway) => gateway.close())));
});

async function transactor(): Promise<Transactor> {
  const client = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => client.destroy());
  return client;
}

/** Through the clients' gateway, because a further gateway may overfill an entity by a sixteenth. */
async function fill(name: string): Promise<void> {
  for (const _ of [1, 2]) await gateway.administration.messaging(name).send([message(500_000)]);
}

function message(bytes: number): RestMessage {
  return { body: Buffer.alloc(bytes), brokerProperties: {}, userProperties: new Map() };
}

/** The dead-letter reasons of the messages at an address. */
async function reasonsAt(address: string): Promise<unknown[]> {
  const found = await observer.createReceiver(address).peekMessages(100);
  return found.map(({ deadLetterReason }) => deadLetterReason);
}

interface Source {
  create(name: string, target: string): Promise<unknown>;
  /** Where a message stays that the target cannot take. */
  failed(name: string): string;
  /** Attaches the links, and resolves to the function that starts a message on its way. */
  open(client: Transactor, name: string, target: string): Promise<(txn?: Uint8Array) => Promise<unknown>>;
}

async function sending(client: Transactor, ...link: Parameters<Transactor["sender"]>): ReturnType<Source["open"]> {
  const sender = await client.sender(...link);
  if (sender.peer?.target === undefined) throw await client.ended(sender);
  return (txn) =>
    txn === undefined
      ? client.sendOctets(sender, encodeMessage({ body: Buffer.from(BODY) }))
      : client.send(sender, BODY, txn);
}

const SOURCES = {
  queue: {
    create: (name, ForwardTo) => admin.create("queue", name, { ForwardTo }),
    failed: (name) => `${name}/$DeadLetterQueue`,
    open: (client, name) => sending(client, name),
  },
  subscription: {
    async create(name, ForwardTo) {
      await admin.create("topic", name, {});
      await admin.create("queue", `${name}-healthy`, {});
      await admin.create("subscription", `${name}/Subscriptions/s`, { ForwardTo });
      await admin.create("subscription", `${name}/Subscriptions/t`, { ForwardTo: `${name}-healthy` });
    },
    failed: (name) => `${name}/Subscriptions/s/$DeadLetterQueue`,
    open: (client, name) => sending(client, name),
  },
  "dead-letter queue": {
    create: (name, ForwardDeadLetteredMessagesTo) => admin.create("queue", name, { ForwardDeadLetteredMessagesTo }),
    failed: (name) => `${name}/$DeadLetterQueue`,
    async open(client, name) {
      await (await sending(client, name))();
      const taken = await client.take(await client.receiver(name, 1, true));
      const error = { condition: "com.microsoft:dead-letter", info: fields({ DeadLetterReason: "own" }) };
      return async (txn) => (await client.settle(taken, txn, { type: "rejected", error })) && ACCEPTED;
    },
  },
  "send-via link": {
    create: (name) => admin.create("queue", name, {}),
    failed: (name) => `${name}/$Transfer/$DeadLetterQueue`,
    open: (client, name, target) =>
      sending(client, name, fields({ "com.microsoft:transfer-destination-address": target })),
  },
  "client with cross-entity transactions": {
    create: (name) => admin.create("queue", name, {}),
    failed: (name) => `${name}/$Transfer/$DeadLetterQueue`,
    async open(client, name, target) {
      client.sharesSession = true;
      await client.receiver(name, 0);
      return await sending(client, target);
    },
  },
} satisfies Record<string, Source>;

interface State {
  readonly properties?: Readonly<Record<string, string>>;
  enter(target: string): Promise<unknown>;
  /** Undefined if the message arrives. */
  readonly reason?: string;
  readonly leave?: (target: string) => Promise<unknown>;
}

const STATES: Readonly<Record<string, State>> = {
  full: {
    properties: SMALL,
    enter: fill,
    reason: "ForwardingTargetFull",
    leave: (target) => admin.update(target, {}),
  },
  disabled: {
    enter: (target) => admin.update(target, { Status: "Disabled" }),
    reason: "ForwardingTargetNotFound",
    leave: (target) => admin.update(target, {}),
  },
  deleted: {
    enter: (target) => admin.delete(target),
    reason: "ForwardingTargetNotFound",
    leave: (target) => admin.create("queue", target, {}),
  },
  "enabled again": {
    enter: (target) => admin.update(target, { Status: "Disabled" }).then(() => admin.update(target, {})),
  },
  "one with sessions": { properties: { RequiresSession: "true" }, enter: async () => 0, reason: "Session ID is null" },
  "too many hops away": {
    async enter(target) {
      for (const hop of [5, 4, 3, 2])
        await admin.create("queue", `${target}-${hop}`, hop === 5 ? {} : { ForwardTo: `${target}-${hop + 1}` });
      await admin.update(target, { ForwardTo: `${target}-2` });
    },
    reason: "MaxTransferHopCountExceeded",
  },
};

describe.each(Object.entries<Source>(SOURCES))("a message from a %s", (kind, source) => {
  const rows = Object.entries(STATES).flatMap(([state, each]) => [
    [state, "at the send", each] as const,
    [state, "between the send and its commit", each] as const,
  ]);

  it.each(rows)("is kept once if its target is %s %s", async (state, when, { properties, enter, reason, leave }) => {
    const [name, target] = [`source-${++cases}`, `target-${cases}`];
    await admin.create("queue", target, properties ?? {});
    await source.create(name, target);
    const client = await transactor();
    const isRefused = state === "deleted" && source.failed(name).includes("$Transfer");
    if (when === "at the send") {
      await enter(target);
      const sent = source.open(client, name, target).then((send) => send());
      if (isRefused) await expect(sent).rejects.toMatchObject({ condition: "amqp:not-found" });
      else expect(await sent).toEqual(ACCEPTED);
    } else {
      const txn = await client.declare();
      expect(await (await source.open(client, name, target))(txn)).toEqual(ACCEPTED);
      await enter(target);
      expect((await client.discharge(txn)).type).toBe(isRefused ? "rejected" : "accepted");
    }

    const isDeadLetter = kind === "dead-letter queue";
    const isKept = reason !== undefined && !isRefused && state !== "too many hops away";
    expect(await reasonsAt(source.failed(name))).toEqual(isKept ? [isDeadLetter ? "own" : reason] : []);
    if (state === "too many hops away") expect(await reasonsAt(`${target}-4/$DeadLetterQueue`)).toEqual([reason]);
    if (kind === "subscription") expect(await admin.counts(`${name}-healthy`)).toMatchObject({ active: 1 });
    await leave?.(target);
    // Only a dead-letter queue tries again.
    const arrived = reason === undefined || (isDeadLetter && leave !== undefined) ? 1 : 0;
    await expect
      .poll(() => admin.counts(target))
      .toMatchObject({ active: arrived + (state === "full" ? 2 : 0), deadLetter: 0 });
    if (arrived === 1 && isDeadLetter) await expect.poll(() => admin.counts(name)).toMatchObject({ deadLetter: 0 });
  });
});

it("a batch fills a target, and only the rest becomes dead letters", async () => {
  await admin.create("queue", "part", SMALL);
  await admin.create("queue", "batch", { ForwardTo: "part" });
  await admin.messaging("part").send([message(500_000)]);
  await admin.messaging("batch").send([200_000, 200_000, 200_000, 200_000].map(message));
  expect([await admin.counts("part"), await admin.counts("batch")]).toMatchObject([{ active: 3 }, { deadLetter: 2 }]);
});

it("a source whose dead letters have filled it refuses sends", async () => {
  await admin.create("queue", "blocked", SMALL);
  await admin.create("queue", "filling", { ...SMALL, ForwardTo: "blocked" });
  await fill("filling");
  await fill("filling");
  await expect(fill("filling")).rejects.toThrow("'filling' holds");
});

it("a scheduled message becomes a dead letter of its source if its target is full when it is due", async () => {
  await admin.create("queue", "crowded", SMALL);
  await admin.create("queue", "later", { ForwardTo: "crowded" });
  await fill("crowded");
  const client = connect(gateway.connection);
  await client.createSender("later").scheduleMessages({ body: BODY }, new Date());
  const letter = await receiveOne(client.createReceiver("later", { subQueueType: "deadLetter" }));
  expect(letter.deadLetterReason).toBe("ForwardingTargetFull");
});

it("a message that did not fit is no duplicate when it is sent again", async () => {
  await admin.create("queue", "once", { ...SMALL, RequiresDuplicateDetection: "true" });
  await admin.create("queue", "twice", { ForwardTo: "once" });
  await fill("once");
  const sender = connect(gateway.connection).createSender("twice");
  await sender.sendMessages({ messageId: "same", body: BODY });
  await admin.update("once", { RequiresDuplicateDetection: "true" });
  await sender.sendMessages({ messageId: "same", body: BODY });
  expect([await admin.counts("once"), await admin.counts("twice")]).toMatchObject([{ active: 3 }, { deadLetter: 1 }]);
});

it("the update that sets ForwardTo is answered after the stored messages have left, with their changed properties", async () => {
  for (const name of ["old", "new"]) await admin.create("queue", name, {});
  const client = connect(gateway.connection);
  const bodies = Array.from({ length: 51 }, (_, body) => body);
  await client.createSender("old").sendMessages(bodies.slice(0, -1).map((body) => ({ body })));
  const receiver = client.createReceiver("old");
  await receiver.abandonMessage(await receiveOne(receiver), { tried: true });
  await receiver.close();
  await admin.update("old", { ForwardTo: "new" });
  await client.createSender("old").sendMessages({ body: 50 });
  const arrived = await client.createReceiver("new").peekMessages(100);
  expect(arrived.map(({ body }) => body)).toEqual(bodies);
  expect(arrived[0]?.applicationProperties).toEqual({ tried: true });
});

it("a dead letter that would travel in a circle stays where it is", async () => {
  // Only a file can create a queue that forwards to itself.
  const properties = { ForwardTo: "ring", ForwardDeadLetteredMessagesTo: "ring" };
  await admin.explorer.definitions.create({ kind: "queue", path: "ring", properties, rules: [] });
  const client = connect(gateway.connection);
  await client.createSender("ring").sendMessages({ body: 1 });
  const peek = async (): Promise<unknown> =>
    (await connect(gateway.connection).createReceiver("ring/$DeadLetterQueue").peekMessages(10)).map(
      ({ sequenceNumber }) => Number(sequenceNumber),
    );
  const before = await peek();
  for (const Status of ["Disabled", "Active"])
    await admin.update("ring", { ForwardTo: "ring", ForwardDeadLetteredMessagesTo: "ring", Status });
  expect(before).toHaveLength(1);
  expect(await peek()).toEqual(before);
});
