// Chooses the queue of a receiving link on an exchange, and decides whether an existing one is reused. The rules are
// Qpid Broker-J's (docs/users/amqp10-subscriptions.md). Pure: attach-subscription.ts carries out the plan.
//
//   scope       the container-id, or none for a subscription that is global
//   name        the link's name; up to its first `|` where the subscription is shared, so that links `s` and `s|2`
//               share it
//   lifetime    durable where the source's expiry-policy is `never`
//
// These three identify a subscription. One that is neither shared nor durable is its link's alone.
import { createHash } from "node:crypto";
import { TerminusExpiryPolicy } from "@amqp/codec10";

/** The subscription that a receiving link asks for. */
export interface SubscriptionRequest {
  readonly container: string;
  readonly link: string;
  /** The source's; where it has none, those that the attach desires. */
  readonly capabilities: readonly string[];
  /** Undefined if the attach has no source: the client asks for an existing subscription. */
  readonly source: { readonly expiryPolicy: string; readonly terms: Terms } | undefined;
}

/** Which messages a subscription gets. */
export interface Terms {
  readonly exchange: string;
  /** Its bindings; never empty. */
  readonly keys: readonly string[];
  /** A message selector of JMS. */
  readonly selector: string | undefined;
  readonly noLocal: boolean;
}

/** Who may have a subscription, and for how long. */
export interface Identity {
  /** The container id; undefined stands for any container. */
  readonly container: string | undefined;
  readonly name: string;
  readonly isDurable: boolean;
}

export interface Subscription extends Identity, Terms {
  /** Whether any number of links may use the subscription. Otherwise only one may. */
  readonly isShared: boolean;
}

export type SubscriptionPlan =
  /** A queue of the link's own. */
  | { readonly action: "create-private"; readonly subscription: Subscription }
  /** `recreate`: delete the queue that is there first, unless a link has it. */
  | { readonly action: "create" | "use" | "recreate"; readonly queue: string; readonly subscription: Subscription }
  /** Describe the existing subscription; the client may delete it by closing the link. */
  | { readonly action: "recover"; readonly queue: string; readonly subscription: Subscription }
  | { readonly action: "refuse"; readonly why: "locked" | "not-found"; readonly text: string };

/** `existing` returns a queue's subscription: undefined if the queue is missing, null if it is not a subscription's. */
export function planSubscription(
  { container, link, capabilities, source }: SubscriptionRequest,
  existing: (queue: string) => Subscription | null | undefined,
): SubscriptionPlan {
  const isShared = capabilities.includes("shared");
  const isDurable = source === undefined || source.expiryPolicy === TerminusExpiryPolicy.NEVER;
  const isPrivate = !isShared && !isDurable;
  const identity: Identity = {
    // A private subscription is no other container's, whatever it asks for.
    container: capabilities.includes("global") && !isPrivate ? undefined : container,
    name: isShared && link.indexOf("|") > 0 ? link.slice(0, link.indexOf("|")) : link,
    isDurable,
  };
  if (source !== undefined && isPrivate) {
    return { action: "create-private", subscription: { ...identity, ...source.terms, isShared } };
  }
  const queue = subscriptionQueue(identity);
  const present = existing(queue);
  if (source === undefined) {
    if (present) return { action: "recover", queue, subscription: present };
    // Without capabilities, the suffix of the link's name identifies a shared subscription: `s|2`, `s|global`,
    // `s|global2`.
    const suffix = capabilities.length === 0 ? /^[^|]+\|(global)?\d*$/.exec(link) : null;
    if (suffix !== null) {
      const implied = suffix[1] === undefined ? ["shared"] : ["shared", "global"];
      const plan = planSubscription({ container, link, capabilities: implied, source }, existing);
      if (plan.action === "recover" && plan.subscription.isShared) return plan;
    }
    return { action: "refuse", why: "not-found", text: `no durable subscription '${identity.name.slice(0, 128)}'` };
  }
  const subscription: Subscription = { ...identity, ...source.terms, isShared };
  if (present === undefined) return { action: "create", queue, subscription };
  if (present?.isShared !== isShared) {
    const text = `subscription '${identity.name.slice(0, 128)}' is ${isShared ? "not " : ""}shared; attach as it is, or delete it`;
    return { action: "refuse", why: "locked", text };
  }
  const isSame = describeSubscription(present) === describeSubscription(subscription);
  return { action: isSame ? "use" : "recreate", queue, subscription };
}

/**
 * The name of a subscription's queue: a hash, because a queue name must be one word and the client's names need not be.
 */
export function subscriptionQueue({ container, name, isDurable }: Identity): string {
  const identity = JSON.stringify([container ?? null, name, isDurable]);
  return `sub_${base32(createHash("sha256").update(identity).digest()).slice(0, 26)}`;
}

/** The capabilities of the source that the link has. */
export function capabilitiesOf({ container, isShared }: Subscription): string[] {
  return ["topic", ...(isShared ? ["shared"] : []), ...(container === undefined ? ["global"] : [])];
}

const PREFIX = "x-subscription-";

/**
 * Encodes a subscription as its queue's canonical arguments: a table of strings, sorted by name. Equal subscriptions
 * have equal encodings.
 */
export function describeSubscription(subscription: Subscription): string {
  const { container, name, isDurable, isShared, exchange, keys, selector, noLocal } = subscription;
  const texts = {
    container,
    durable: String(isDurable),
    exchange,
    keys: JSON.stringify([...keys].sort()),
    name,
    "no-local": String(noLocal),
    selector,
    shared: String(isShared),
  };
  const given = Object.entries(texts).filter(([, text]) => text !== undefined);
  return JSON.stringify(given.map(([field, text]) => [PREFIX + field, ["longstr", text]]));
}

/** Parses the arguments that {@link describeSubscription} has written; null for the arguments of any other queue. */
export function readSubscription(args: string): Subscription | null {
  if (!args.includes(PREFIX)) return null;
  const texts = new Map((JSON.parse(args) as [string, [string, string]][]).map(([name, [, text]]) => [name, text]));
  const text = (field: string): string | undefined => texts.get(PREFIX + field);
  const name = text("name");
  const exchange = text("exchange");
  const keys = text("keys");
  if (name === undefined || exchange === undefined || keys === undefined) return null;
  return {
    container: text("container"),
    name,
    isDurable: text("durable") === "true",
    isShared: text("shared") === "true",
    exchange,
    keys: JSON.parse(keys) as string[],
    selector: text("selector"),
    noLocal: text("no-local") === "true",
  };
}

const ALPHABET = "abcdefghijklmnopqrstuvwxyz234567";

/** RFC 4648, in lower case and without padding. */
function base32(octets: Uint8Array): string {
  let text = "";
  let bits = 0;
  let held = 0;
  for (const octet of octets) {
    held = (held << 8) | octet;
    bits += 8;
    while (bits >= 5) {
      bits -= 5;
      text += ALPHABET[(held >> bits) & 31];
    }
    held &= (1 << bits) - 1;
  }
  return text;
}
