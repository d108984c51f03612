// No way in reports success, or settles a delivery, for a message that is not stored.

import { setImmediate as nextTurn } from "node:timers/promises";
import { encodeMessage } from "@amqp/codec10";
import type { CommitOutcome, Delivery, VirtualHost } from "@amqp/core/ports";
import { refuse } from "@amqp/core/ports";
import { fake, type Parts, real } from "@amqp/harness/fake.ts";
import { describe, expect, it, vi } from "vitest";
import { Confirms } from "../../src/amqp10/links/confirms.ts";
import { Consumer } from "../../src/amqp10/links/consumer.ts";
import { Publisher } from "../../src/amqp10/links/publisher.ts";
import { Transaction } from "../../src/amqp091/channel/transaction.ts";
import { TX } from "../../src/amqp091/methods/tx.ts";
import { Management } from "../../src/management/management.ts";
import { Relay } from "../../src/management/relay.ts";
import { quietVerbs } from "../amqp091/rig.ts";
import { newClient } from "../client.ts";

const FAILURES = ["unknown", "refused", "full", "rejected", "denied"] as const;
const MESSAGE = { exchange: "", routingKey: "q", mandatory: true, properties: Buffer.of(0, 0), body: Buffer.of(1) };

describe("tx.commit", () => {
  /** Commits a publish and an acknowledgement. The failure and the channel's state apply when NATS has answered. */
  async function commit({ failure, refusal, isOpen = true }: { failure?: string; refusal?: object; isOpen?: boolean }) {
    const transaction = {
      take: () => ({
        publishes: [{ fields: {}, content: {} }],
        settlements: [{ tag: 1, multiple: true, outcome: "complete" as const }],
      }),
    };
    const published = async (): Promise<void> => {
      await nextTurn();
      Object.assign(transaction, { failure });
      channel.isOpen = isOpen;
    };
    const channel = {
      transaction,
      published,
      isOpen: true,
      publisher: { publish: () => refusal },
      virtualHost: { hasCapacity: true },
      unacked: { takeUpTo: vi.fn(() => []) },
      reply: vi.fn(),
    };
    const answer = await TX["tx.commit"](fake(channel), {});
    expect(channel.unacked.takeUpTo).not.toHaveBeenCalled();
    expect(channel.reply).not.toHaveBeenCalled();
    return answer;
  }

  it.for(FAILURES)("fails and settles nothing if a publish is answered %s", async (failure) => {
    expect(await commit({ failure })).toMatchObject({ text: expect.stringContaining("partial tx completion") });
  });

  it("settles nothing if a publish is invalid, or the channel has closed", async () => {
    const refusal = real(refuse("queue-full"));
    expect(await commit({ refusal })).toBe(refusal);
    expect(await commit({ isOpen: false })).toBeUndefined();
  });
});

describe("an AMQP 1.0 transfer", () => {
  function answered(outcome: (typeof FAILURES)[number] | "stored", fields: object) {
    const link = { detach: vi.fn(), peer: undefined };
    const connection = { traffic: { confirmed: 0 }, failTransaction: vi.fn(), fail: vi.fn(), publishBlocked: vi.fn() };
    const error = { condition: "amqp:internal-error" };
    const confirms = new Confirms(fake(link), { full: error, refused: error, denied: error }, fake(connection));
    const delivery = { link, settled: false, settle: vi.fn(), state: undefined, ...fields };
    confirms.published(confirms.expect(fake(delivery)), outcome);
    return { ...link, ...connection, ...delivery };
  }

  it.for([
    ["stored", "accepted"],
    ["unknown", "released"],
    ["refused", "rejected"],
    ["full", "rejected"],
    ["rejected", "rejected"],
    ["denied", "rejected"],
  ] as const)("that is %s is settled as %s", ([outcome, type]) => {
    expect(answered(outcome, {}).settle.mock.calls).toMatchObject([[{ type }]]);
  });

  it.for(["stored", "unknown", "refused", "full", "denied"] as const)(
    "fails its transaction unless it is accepted: %s",
    (outcome) => {
      const { failTransaction } = answered(outcome, { state: { type: "transactional-state", txnId: Buffer.of(1) } });
      expect(failTransaction).toHaveBeenCalledTimes(outcome === "stored" ? 0 : 1);
    },
  );

  it("that was sent settled reports its loss by ending the link or connection", () => {
    expect(answered("unknown", { settled: true }).fail).toHaveBeenCalledOnce();
    expect(answered("refused", { settled: true }).detach).toHaveBeenCalledOnce();
  });
});

/** Returns a virtual host that answers its commits and publishes with `outcomes` in turn. */
function hostWith(outcomes: readonly CommitOutcome[]) {
  const left = [...outcomes];
  const publish = (
    _route: unknown,
    _properties: unknown,
    _body: unknown,
    sink: { published(...args: unknown[]): void },
    tag: number,
  ) => sink.published(tag, left.shift());
  return {
    rights: undefined,
    profile: undefined,
    ...quietVerbs(),
    routable: () => true,
    commit: async () => left.shift() ?? expect.unreachable(),
    publish,
    publishToAll: publish,
  };
}

it.for([
  [["stored"], [0, 1]],
  [["unknown", "stored", "stored"], []],
  [["lost"], []],
  [
    ["too-many", "stored", "stored"],
    [0, 1],
  ],
  [["full", "stored", "full"], [0]],
  [["rejected", "rejected", "stored"], []],
  [["not-atomic", "stored", "unknown"], [0]],
] as const)("a shovel whose two messages are answered %j acknowledges %j", async ([outcomes, acknowledged]) => {
  const stored = vi.fn();
  const [{ status }] = await Promise.allSettled([
    new Relay(fake(hostWith(outcomes)), newClient()).store([MESSAGE, MESSAGE], stored),
  ]);
  expect(stored.mock.calls.flat()).toEqual(acknowledged);
  expect(status).toBe(acknowledged.length === 2 ? "fulfilled" : "rejected");
});

describe("management", () => {
  const manage = (host: Parts<VirtualHost>) => new Management(fake(host), undefined, newClient());

  it.for(["unknown", "refused", "full"] as const)("fails a publish that is answered %s", async (outcome) => {
    await expect(manage(hostWith([outcome])).publish({ routingKey: "q", body: MESSAGE.body })).rejects.toThrow(
      "was not stored",
    );
  });

  it.for([
    ["is refused", async () => refuse("no-queue", { queue: "q" })],
    ["fails", () => Promise.reject(new Error("away"))],
  ] as const)("returns the messages of a get that %s halfway", async ([, second]) => {
    const delivery = fake<Delivery>({
      redelivered: false,
      time: 0,
      format: "amqp-0-9-1" as const,
      ...MESSAGE,
      settle: vi.fn(),
    });
    const host = {
      get: vi.fn().mockResolvedValueOnce({ delivery, messages: 0 }).mockImplementation(second),
      requeue: vi.fn(),
      inspector: {},
    };
    await Promise.allSettled([manage(host).get("q", 2, "acknowledge")]);
    expect(host.requeue).toHaveBeenCalledWith([delivery]);
    expect(delivery.settle).not.toHaveBeenCalled();
  });
});

it.for([
  [["stored"], 2, 0],
  [["too-many", "stored", "stored"], 2, 0],
  [["rejected", "stored", "rejected"], 1, 1],
  [["unknown", "stored", "stored"], 0, 2],
  [["not-atomic", "stored", "full"], 1, 1],
] as const)(
  "a move whose two messages are answered %j removes %i and returns %i",
  async ([outcomes, moved, returned]) => {
    const deliveries = [1, 2].map((sequence) =>
      fake<Delivery>({
        time: 0,
        redelivered: false,
        format: "amqp-0-9-1" as const,
        isDeadLetter: undefined,
        hiddenKeys: undefined,
        ...MESSAGE,
        sequence,
        queue: "q",
        settle: vi.fn(),
      }),
    );
    const putBack = vi.fn();
    const host = {
      ...hostWith(outcomes),
      describeQueue: () => ({}),
      checkQueue: async () => ({ messages: 2 }),
      browse: async () => ({
        read: async () => deliveries,
        take: async () => deliveries,
        putBack,
        [Symbol.dispose]: vi.fn(),
      }),
    };
    const explorer = new Management(fake(host), undefined, newClient()).explore("q");
    const [{ status }] = await Promise.allSettled([explorer.move({}, { kind: "queue", name: "other" })]);
    expect(status).toBe(returned === 0 ? "fulfilled" : "rejected");
    expect(putBack.mock.calls.flat(2)).toEqual(deliveries.slice(moved));
  },
);

it("a rollback forgets a transaction's settlements and frees its memory", () => {
  const inbound = { announced: vi.fn().mockReturnValue({}), assembled: vi.fn() };
  const transaction = new Transaction(fake(inbound));
  transaction.settle({ tag: 1, multiple: true, outcome: "complete" });
  transaction.settle({ tag: 3, multiple: false, outcome: "complete" });
  expect(transaction.publish(fake({}), fake({ ...MESSAGE, body: [] }))?.text).toContain("too large");
  const settled = () => [1, 2, 3].filter((tag) => transaction.hasSettled(tag));
  expect(settled()).toEqual([1, 3]);
  transaction.take();
  expect(settled()).toEqual([]);
  expect(inbound.assembled.mock.calls).toEqual(inbound.announced.mock.calls);
});

it("an AMQP 1.0 transfer is released if the topology cannot be read", async () => {
  const virtualHost = { ...hostWith(["stored"]), isCurrent: false, sync: () => Promise.reject(new Error("away")) };
  const connection = {
    virtualHost,
    client: {},
    traffic: {},
    input: { hold: () => vi.fn() },
    finish: vi.fn(),
    user: "",
    messageSize: 1e6,
    isMarking: false,
  };
  const delivery = {
    message: encodeMessage({ body: MESSAGE.body }),
    messageFormat: 0,
    size: 1,
    settle: vi.fn(),
    state: undefined,
  };
  new Publisher(fake({ session: {} }), fake(connection), { type: "queue", queue: "q" }).delivery(fake(delivery));
  await connection.finish.mock.lastCall?.[0];
  expect(delivery.settle.mock.calls).toEqual([[{ type: "released" }]]);
});

describe("an AMQP 1.0 delivery", () => {
  function consumerOn(virtualHost: Parts<VirtualHost>) {
    const link = {
      session: { channel: 0 },
      presettled: true,
      credit: 0,
      send: vi.fn().mockReturnValue({}),
      detach: vi.fn(),
      name: "",
      peer: undefined,
    };
    const connection = {
      virtualHost,
      client: { id: "" },
      traffic: { deliveredConsumeAutoAck: 0 },
      delivered: vi.fn(),
      failTransaction: vi.fn(),
      transactions: { settle: () => ({ condition: "unknown-id", description: undefined }) },
    };
    const delivery = {
      deliveryCount: 0,
      redelivered: false,
      time: 0,
      isDeadLetter: undefined,
      formerFailures: undefined,
      ...MESSAGE,
      format: "amqp-0-9-1" as const,
      isPending: true,
      settle: vi.fn(),
    };
    return { link, delivery, consumer: new Consumer(fake(link), fake(connection), () => "q") };
  }

  it.for([
    [true, false, "complete"],
    [false, true, "complete"],
    [false, false, "requeue"],
  ] as const)(
    "that is sent settled (lease held: %s, restored: %s) ends with %s",
    async ([holdsLease, isRestored, outcome]) => {
      const { consumer, link, delivery } = consumerOn({
        holdsLease,
        leaseRestored: async () => isRestored,
        profile: undefined,
      });
      consumer.deliver(fake(delivery));
      expect(delivery.settle).not.toHaveBeenCalled();
      link.send.mock.lastCall?.[3].onWritten();
      await nextTurn();
      expect(delivery.settle.mock.calls).toEqual([[outcome]]);
    },
  );

  it("returns if it cannot be sent, or is settled in an unknown transaction", () => {
    const { consumer, link, delivery } = consumerOn({ profile: undefined });
    link.send.mockReturnValue(undefined);
    consumer.deliver(fake(delivery));
    consumer.outcome(
      fake({
        deliveries: [{ context: delivery }],
        settled: true,
        state: { type: "transactional-state", outcome: undefined, txnId: Buffer.of() },
      }),
    );
    expect(delivery.settle.mock.calls).toEqual([["release"], ["requeue"]]);
    expect(link.detach).toHaveBeenCalledOnce();
  });
});
