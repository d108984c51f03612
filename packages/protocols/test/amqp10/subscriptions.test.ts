// The rules of Qpid Broker-J for subscriptions: the rows of the table in docs/users/amqp10-subscriptions.md, by their
// numbers.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  capabilitiesOf,
  describeSubscription,
  type Identity,
  planSubscription,
  readSubscription,
  type Subscription,
  type SubscriptionRequest,
  subscriptionQueue,
  type Terms,
} from "../../src/amqp10/subscriptions/subscriptions.ts";

const TERMS: Terms = { exchange: "news", keys: ["#"], selector: undefined, noLocal: false };

interface Asked {
  readonly shared?: boolean;
  readonly global?: boolean;
  readonly durable?: boolean;
  /** False: the attach has no source. */
  readonly source?: boolean;
  readonly container?: string;
  readonly link?: string;
  readonly terms?: Partial<Terms>;
}

function request({ shared, global, durable, source = true, container = "c", link = "s|2", terms }: Asked) {
  const capabilities = ["topic", ...(shared ? ["shared"] : []), ...(global ? ["global"] : [])];
  const expiryPolicy = durable ? "never" : "link-detach";
  const asked = source ? { expiryPolicy, terms: { ...TERMS, ...terms } } : undefined;
  return { container, link, capabilities, source: asked } satisfies SubscriptionRequest;
}

/** What is planned where there is nothing, or this subscription. */
function plan(asked: Asked, present?: Subscription | null) {
  return planSubscription(request(asked), () => present);
}

/** The subscription that such a link has. */
function madeBy(asked: Asked): Subscription {
  const made = plan(asked);
  if (!("subscription" in made)) throw new Error(made.text);
  return made.subscription;
}

const queueOf = (container: string | undefined, name: string, isDurable: boolean) =>
  subscriptionQueue({ container, name, isDurable });

describe("a link with a source", () => {
  it.each([
    [1, {}, undefined, "topic"],
    [2, { durable: true }, queueOf("c", "s|2", true), "topic"],
    [3, { global: true }, undefined, "topic"],
    [4, { global: true, durable: true }, queueOf(undefined, "s|2", true), "topic global"],
    [5, { shared: true }, queueOf("c", "s", false), "topic shared"],
    [6, { shared: true, durable: true }, queueOf("c", "s", true), "topic shared"],
    [7, { shared: true, global: true }, queueOf(undefined, "s", false), "topic shared global"],
    [8, { shared: true, global: true, durable: true }, queueOf(undefined, "s", true), "topic shared global"],
  ] as const)("row %i: %o", (_, asked: Asked, queue, capabilities) => {
    const made = plan(asked);
    expect(made).toMatchObject(queue === undefined ? { action: "create-private" } : { action: "create", queue });
    expect(capabilitiesOf(madeBy(asked)).join(" ")).toBe(capabilities);
    expect(madeBy(asked)).toMatchObject({ isShared: asked.shared === true, isDurable: asked.durable === true });
  });
});

describe("a link without a source", () => {
  it.each([
    [9, {}, queueOf("c", "s|2", true)],
    [10, { global: true }, queueOf(undefined, "s|2", true)],
    [11, { shared: true }, queueOf("c", "s", true)],
    [12, { shared: true, global: true }, queueOf(undefined, "s", true)],
  ] as const)("row %i", (_, asked: Asked, queue) => {
    const present = madeBy({ ...asked, durable: true });
    expect(plan({ ...asked, source: false }, present)).toEqual({ action: "recover", queue, subscription: present });
    expect(plan({ ...asked, source: false })).toMatchObject({ action: "refuse", why: "not-found" });
  });

  it("as qpid-jms unsubscribes: the first link of a name, with and without a client id", () => {
    const own = planSubscription({ ...request({ link: "sub" }), source: undefined }, () => null);
    expect(own).toMatchObject({ action: "refuse", why: "not-found" });
    const shared = madeBy({ shared: true, durable: true, link: "sub|3" });
    expect(plan({ source: false, link: "sub" }, shared)).toMatchObject({ queue: queueOf("c", "sub", true) });
    const everywhere = plan({ source: false, shared: true, global: true, link: "sub|global", container: "x" }, shared);
    expect(everywhere).toMatchObject({ queue: queueOf(undefined, "sub", true) });
  });
});

describe("a subscription that is there", () => {
  const durable = { durable: true };
  const shared = { durable: true, shared: true };

  it("is reused for the same messages, in any order of its keys", () => {
    for (const asked of [durable, shared]) expect(plan(asked, madeBy(asked))).toMatchObject({ action: "use" });
    const present = madeBy({ ...shared, terms: { keys: ["a", "b"] } });
    expect(plan({ ...shared, terms: { keys: ["b", "a"] } }, present)).toMatchObject({ action: "use" });
  });

  it.each([{ keys: ["a.#"] }, { exchange: "other" }, { selector: "a = 1" }, { noLocal: true }])(
    "is made anew for %o, unless a link has it",
    (terms) => {
      for (const asked of [durable, shared]) {
        expect(plan({ ...asked, terms }, madeBy(asked))).toMatchObject({ action: "recreate", subscription: terms });
      }
    },
  );

  it("is locked for unshared links if it is shared, and the other way round", () => {
    const name = { link: "sub" };
    expect(plan({ ...name, ...durable }, madeBy({ ...name, ...shared }))).toMatchObject({ why: "locked" });
    expect(plan({ ...name, ...shared }, madeBy({ ...name, ...durable }))).toMatchObject({ why: "locked" });
    expect(plan({ ...name, ...shared }, null)).toMatchObject({ why: "locked" });
  });
});

it("a name is shared up to its first bar, unless it begins with it", () => {
  const nameOf = (link: string, isShared: boolean): string => madeBy({ link, shared: isShared, durable: true }).name;
  const names = ["sub", "sub|2", "sub|a|b", "|sub", "|sub|2"].map((link) => nameOf(link, true));
  expect(names).toEqual(["sub", "sub", "sub", "|sub", "|sub|2"]);
  expect(nameOf("sub|2", false)).toBe("sub|2");
});

describe("any subscription", () => {
  const identity: fc.Arbitrary<Identity> = fc.record({
    container: fc.option(fc.string({ unit: "binary" }), { nil: undefined }),
    name: fc.string({ unit: "binary" }),
    isDurable: fc.boolean(),
  });
  const same = (a: Identity, b: Identity): boolean =>
    a.container === b.container && a.name === b.name && a.isDurable === b.isDurable;

  it("has one queue, whose name is one word, and no other subscription has it", async () => {
    await fc.assert(
      fc.property(identity, identity, (a, b) => {
        expect(subscriptionQueue({ ...a })).toBe(subscriptionQueue(a));
        expect(subscriptionQueue(a)).toMatch(/^sub_[a-z2-7]{26}$/);
        expect(subscriptionQueue(a) === subscriptionQueue(b)).toBe(same(a, b));
      }),
    );
  });

  it("is read from its queue's arguments as it was written", async () => {
    const terms = fc.record({
      exchange: fc.string(),
      keys: fc.uniqueArray(fc.string({ unit: "binary" }), { minLength: 1 }).map((keys) => keys.sort()),
      selector: fc.option(fc.string(), { nil: undefined }),
      noLocal: fc.boolean(),
    });
    await fc.assert(
      fc.property(identity, terms, fc.boolean(), (who, what, isShared) => {
        const subscription: Subscription = { ...who, ...what, isShared };
        expect(readSubscription(describeSubscription(subscription))).toEqual(subscription);
      }),
    );
    expect(readSubscription("")).toBeNull();
    expect(readSubscription('[["x-queue-mode",["longstr","lazy"]]]')).toBeNull();
  });
});
