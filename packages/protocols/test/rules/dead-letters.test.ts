// What a dead letter looks like, where it goes, and when its original may be removed.

import { decodeProperties, encodeProperties, fromPlain, type PlainTable, toPlain } from "@amqp/codec";
import { fake, real } from "@amqp/harness/fake.ts";
import type { DeadLetterPolicy, QueuePolicy } from "@amqp/topology";
import { describe, expect, it } from "vitest";
import type { PublishOutcome } from "../../../core/src/ports/jetstream.ts";
import type { DeathReason, PropertyCodec } from "../../../core/src/ports/message.ts";
import { DeadLetterPublisher } from "../../../core/src/queue/owner/dead-letter-publisher.ts";
import type { Publish } from "../../../core/src/routing/message.ts";
import { Lines } from "../../../core/test/nats/harness.ts";
import { asMoved, toDeadLetter, withDeliveryCount } from "../../src/message/x-death.ts";

function messageOf(headers: PlainTable = {}, more = {}) {
  const properties: Uint8Array = encodeProperties({ headers: fromPlain(headers), ...more });
  const content = {
    properties,
    format: "amqp-0-9-1",
    body: new Uint8Array(1),
    isDeadLetter: false as boolean,
  } as const;
  return { ...content, exchange: "in", routingKey: "k" };
}
type Message = ReturnType<typeof messageOf>;

const headersOf = ({ properties }: Pick<Message, "properties">) => toPlain(decodeProperties(properties).headers ?? []);

/** `deaths` are a queue and a reason each, such as `a expired`, or `moved` for an operator's move. */
function after(message: Message, ...deaths: string[]): Message {
  const dying = { ...message };
  for (const death of deaths) {
    const [queue = "", reason] = death.split(" ");
    const where = { queue, reason: reason as DeathReason, time: 5_999, exchange: `to-${queue}`, routingKey: "k" };
    dying.properties = death === "moved" ? asMoved(dying) : toDeadLetter(dying, where, false, () => true).properties;
    dying.isDeadLetter = true;
  }
  return dying;
}

describe("x-death", () => {
  it("records the first death in full, and replaces the expiration and the delivery counts", () => {
    const own = { CC: ["c"], mine: 1 };
    const message = messageOf(
      { ...own, "x-delivery-count": 1n, "x-acquired-count": 1n },
      { expiration: "9", type: "t" },
    );
    const letter = after(message, "a expired");
    expect(decodeProperties(letter.properties)).toEqual({ type: "t", headers: expect.anything() });
    const death = { queue: "a", reason: "expired", exchange: "to-a" };
    expect(headersOf(letter)).toEqual({
      ...own,
      "x-death": [
        { ...death, count: 1n, time: new Date(5_000), "routing-keys": ["k", "c"], "original-expiration": "9" },
      ],
      ...Object.fromEntries(
        Object.entries(death).flatMap(([name, value]) => [
          [`x-first-death-${name}`, value],
          [`x-last-death-${name}`, value],
        ]),
      ),
    });
  });

  it("has one entry for each queue and reason, the latest first", () => {
    expect(headersOf(after(messageOf(), "a expired", "b rejected", "a maxlen", "b rejected"))).toMatchObject({
      "x-death": [
        { queue: "b", reason: "rejected", count: 2n },
        { queue: "a", reason: "maxlen", count: 1n },
        { queue: "a", reason: "expired", count: 1n },
      ],
      "x-first-death-queue": "a",
      "x-first-death-reason": "expired",
      "x-last-death-queue": "b",
    });
  });

  it("drops only CC from a letter that gets another routing key", () => {
    const death = { queue: "a", reason: "expired", time: 0, exchange: "", routingKey: "" } as const;
    const headers = headersOf(toDeadLetter(messageOf({ CC: ["c"], mine: 1 }), death, true, () => true));
    expect([headers.CC, headers.mine]).toEqual([undefined, 1]);
  });

  it("keeps the headers of a moved letter, and counts only the deaths since its latest move", () => {
    const letter = after(messageOf({ mine: 1 }), "a expired", "moved", "b expired", "moved", "c expired");
    const death = { queue: "c", reason: "maxlen", time: 0, exchange: "", routingKey: "" } as const;
    expect(headersOf(letter)).toMatchObject({ mine: 1 });
    expect(toDeadLetter(letter, death, false, () => true).deaths).toMatchObject([
      { queue: "c", reason: "maxlen" },
      { queue: "c", reason: "expired" },
    ]);
  });

  it("starts again for a message that a client has published with these headers", () => {
    const republished = { ...after(messageOf(), "a expired"), isDeadLetter: false };
    expect(headersOf(after(republished, "b expired"))).toMatchObject({
      "x-death": [{ queue: "b" }],
      "x-first-death-queue": "b",
    });
  });

  it.for([
    [100, { mine: "m".repeat(50) }],
    [50, {}],
  ] as const)("is left out of a letter that may have %i bytes, which keeps the headers %j", ([bytes, headers]) => {
    const death = { queue: "a", reason: "expired", time: 0, exchange: "", routingKey: "" } as const;
    const letter = toDeadLetter(messageOf({ mine: "m".repeat(50) }), death, false, (size) => size <= bytes);
    expect([headersOf(letter), letter.isShortened]).toEqual([headers, true]);
  });

  it.for([
    [0, 2, { "x-acquired-count": 2n }],
    [1, 3, { "x-acquired-count": 3n, "x-delivery-count": 1n }],
  ] as const)("a quorum queue reports %i failures in %i returns as %o", ([failures, returns, headers]) => {
    expect(headersOf({ properties: withDeliveryCount(messageOf(), failures, returns) })).toEqual(headers);
  });
});

describe.concurrent("publishing a dead letter", () => {
  const FAILURES: readonly PublishOutcome[] = ["full", "denied", "refused", "unknown"];
  const KEEPING = { keepsDeadLetters: true, overflow: "reject-publish" } as const;

  /** The queue `q`, whose dead letters get these outcomes in turn. Its owner ends when they are used up. */
  function publisherOf(outcomes: PublishOutcome[], policy: QueuePolicy = {}, hasTarget = true) {
    const queue = { name: "q", policy: real({ deadLetter: { exchange: "dlx" }, ...policy }), level: undefined };
    const published: { keys: string[]; excluded: string[]; headers: object }[] = [];
    const topology = {
      sync: async () => undefined,
      queue: () => queue,
      exchange: (name: string) => (name === "dlx" ? { state: "ready" as const } : undefined),
      root: "amqp",
    };
    const routing = {
      fits: () => true,
      takes: () => hasTarget,
      queuesFor: () => ["a"],
      toRoute: (exchange: string, key: string) => ({ kind: "route" as const, subject: `${exchange}/${key}` }),
      publishToAll(
        routes: readonly { subject: string }[],
        { sink, excluded = new Set(), accepted, properties }: Publish,
      ) {
        const keys = routes.map(({ subject }) => subject);
        published.push({ keys, excluded: [...excluded], headers: headersOf({ properties }) });
        accepted?.(["done"], []);
        sink.published(0, outcomes[published.length - 1] as PublishOutcome);
      },
    };
    const log = new Lines();
    const codec = fake<PropertyCodec>({ toDeadLetter: (...given) => real(toDeadLetter(...given)) });
    const letters = new DeadLetterPublisher(fake(topology), fake(routing), codec, log, fake({ record() {} }));
    let parked = 0;
    const isHeld = () => Math.max(published.length, parked) < outcomes.length;
    const send = async (
      message = messageOf(),
      target: DeadLetterPolicy = queue.policy.deadLetter,
      reason = "expired",
    ) => {
      const isRemovable = await letters.send("q", target, message, reason as DeathReason, {
        isHeld,
        isHandedOver: () => false,
        refused: (obstacle) => obstacle === "target" && parked++,
      });
      return { isRemovable, attempts: published.length, parked };
    };
    return { send, published, log, letters, queue };
  }

  it.for<[PublishOutcome[], QueuePolicy, boolean, number]>([
    [["stored"], {}, true, 0],
    [["rejected"], {}, true, 0],
    [["rejected"], { keepsDeadLetters: true }, true, 0],
    [["rejected"], { overflow: "reject-publish" }, true, 0],
    [["rejected"], KEEPING, false, 1],
    [["rejected", "stored"], KEEPING, true, 1],
    ...FAILURES.flatMap((outcome): [PublishOutcome[], QueuePolicy, boolean, number][] => [
      [[outcome], {}, false, 0],
      [[outcome, "stored"], {}, true, 0],
    ]),
  ])("after the outcomes %j, with %j, the original may be removed: %s", async (row, { expect }) => {
    const [outcomes, policy, isRemovable, parked] = row;
    const { send, published } = publisherOf(outcomes, policy);
    expect(await send()).toEqual({ isRemovable, attempts: outcomes.length, parked });
    // A queue that has stored its copy gets no second one.
    expect(published.map(({ excluded }) => excluded.includes("done"))).toEqual([false, true].slice(0, outcomes.length));
  });

  it.for([
    ["missing", {}, true],
    ["missing", KEEPING, false],
    ["dlx", KEEPING, false],
  ] as const)("without a queue behind the exchange %s, and with %j, it is dropped: %s", async (row, { expect }) => {
    const [exchange, policy, isRemovable] = row;
    const { send } = publisherOf(["stored"], { ...policy, deadLetter: { exchange } }, false);
    expect(await send()).toMatchObject({ isRemovable, attempts: 0 });
  });

  it.for([
    [{ exchange: "dlx" }, ["dlx/k", "dlx/c"], true],
    [{ exchange: "dlx", key: "dead" }, ["dlx/dead"], false],
    [{ exchange: "", key: "" }, ["/"], false],
  ] as const)("the target %j routes it by %j", async ([target, keys, hasCopies], { expect }) => {
    const { send, published } = publisherOf(["stored"]);
    await send(messageOf({ CC: ["c"] }), target);
    expect(published).toMatchObject([
      { keys, headers: { "x-death": [{ exchange: "in", "routing-keys": ["k", "c"] }] } },
    ]);
    expect("CC" in (published[0]?.headers ?? {})).toBe(hasCopies);
  });

  it.for<[string[], string, string[]]>([
    [[], "expired", ["q"]],
    [[], "rejected", []],
    [["a expired", "b maxlen"], "expired", ["q", "b", "a"]],
    [["a expired", "b rejected", "c expired"], "delivery_limit", ["q", "c"]],
    [["a expired"], "rejected", []],
    [["a rejected", "b expired", "c rejected"], "expired", ["q"]],
    [["a expired", "moved"], "expired", ["q"]],
    [["a expired", "moved", "b expired"], "expired", ["q", "b"]],
    [["a expired", "moved", "q expired"], "expired", ["q"]],
  ])(
    "after the deaths %j and one more as %s, it does not return to %j",
    async ([deaths, reason, cycle], { expect }) => {
      const { send, published, log } = publisherOf(["stored"]);
      await send(after(messageOf(), ...deaths), undefined, reason);
      expect(published[0]?.excluded).toEqual(cycle);
      expect(log.lines).toEqual(cycle.includes("a") ? [expect.stringContaining("dead-letter cycle")] : []);
    },
  );

  it("sends what reject-publish-dlx has refused, with the reason maxlen", async ({ expect }) => {
    const { letters, queue, published } = publisherOf(["stored"]);
    await letters.overflowed(fake(queue), fake({ exchange: "i=2En", routingKey: "k" }), {
      ...messageOf(),
      body: [],
    });
    expect(published).toMatchObject([{ headers: { "x-death": [{ queue: "q", reason: "maxlen", exchange: "i.n" }] } }]);
  });
});
