// The interface of a $management operation, and the reader of a request's body. The body is a map whose values clients
// encode in different ways: a number as int or uint, several as an array or a list.
import { type Entries, elements, lookup, type Outcome, textOf, type Value } from "@amqp/codec10";
import type { StoredMessage } from "@amqp/jetstream";
import type { Right } from "../descriptions/authorization-rules.ts";
import type { SubscriptionRules } from "../entities/subscription-rules.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage } from "../queue/held-message.ts";
import type { Queue } from "../queue/queue.ts";
import type { Session, Sessions } from "../queue/sessions.ts";
import type { Target } from "../queue/target.ts";
import type { Write } from "../sending.ts";

export interface Answer {
  readonly status: number;
  readonly description: string;
  /** The AMQP error condition, which clients map to their error types. */
  readonly condition?: string;
  readonly body?: Entries;
}

/** The entity whose $management is asked. */
export interface Entity {
  readonly store: Store;
  readonly isTopic: boolean;
  /** Aborts when the client has gone. An operation checks it before its first write. */
  readonly signal: AbortSignal | undefined;
  /** Adds writes to the request's transaction; undefined outside of one. @throws BadArgument | QuotaError */
  readonly enlist: ((writes: readonly Write[]) => Promise<void>) | undefined;
  /** Undefined where nobody can send to it. */
  readonly target: Target | undefined;
  /** @throws BadArgument where it keeps no messages */
  readonly queue: Queue;
  /** @throws BadArgument where it has none */
  readonly sessions: Sessions;
  /** Undefined where it is no subscription. */
  readonly rules: SubscriptionRules | undefined;
  /** The session of that id, if the client that asks holds it. @throws BadArgument where there are none */
  session(id: string): Session | undefined;
  /** Whether the entity has sessions, and the client does not hold the named one, or any. */
  hasLostSession(id: string | undefined): boolean;
  /**
   * The queue that the client receives from: the entity's, or that of the named session. Undefined if the client does
   * not hold that session.
   * @throws BadArgument if a session is required and not named, or the entity has none
   */
  receivedFrom(session: string | undefined): Queue | undefined;
  /**
   * The queue that locks a message received by sequence number: its session's, if it has one. Undefined if the client
   * does not hold that session.
   */
  readonly holderOf: (message: StoredMessage) => Queue | undefined;
  /** Records a lock that the client gets with the answer. */
  locked(held: HeldMessage): void;
  /** Resolves to the new expiry of a message's lock; undefined if the lock was lost. */
  renew(token: Uint8Array): Promise<number | undefined>;
  /** Applies a client's outcome, or adds it to the request's transaction. False if the lock was lost. */
  settle(token: Uint8Array, outcome: Outcome): Promise<boolean>;
}

export interface Operation {
  /** The right that the client's token must grant. */
  readonly right: Right;
  /**
   * Set if it sends or receives, which the entity's status must allow. Clients can always settle their locked messages.
   */
  readonly moves?: "Send" | "Listen";
  /** A transaction could not undo what it does. */
  readonly isFinal?: true;
  /** @throws BadArgument */
  run(body: Arguments, entity: Entity): Promise<Answer>;
}

export const ARGUMENT_ERROR = "com.microsoft:argument-error";

/** A sentence about what is wrong with a request. */
export class BadArgument extends Error {
  readonly condition: string;

  constructor(message: string, condition: string = ARGUMENT_ERROR) {
    super(message);
    this.condition = condition;
  }
}

export const OK: Answer = { status: 200, description: "OK" };

export function notFound(description: string): Answer {
  return { status: 404, description, condition: "com.microsoft:message-not-found" };
}

/** The map in the body of a request. */
export class Arguments {
  readonly #entries: Entries;

  constructor(body: Value) {
    this.#entries = entriesOf(body);
  }

  has(name: string): boolean {
    return (lookup(this.#entries, name) ?? null) !== null;
  }

  text(name: string): string | undefined {
    return textOf(lookup(this.#entries, name));
  }

  flag(name: string): boolean {
    return lookup(this.#entries, name) === true;
  }

  number(name: string, least: number = Number.MIN_SAFE_INTEGER): number {
    return toNumber(lookup(this.#entries, name), name, least);
  }

  binary(name: string): Uint8Array {
    const value = lookup(this.#entries, name);
    if (value instanceof Uint8Array) return value;
    throw new BadArgument(`${name} is missing, or not binary`);
  }

  map(name: string): Entries {
    return this.has(name) ? entriesOf(lookup(this.#entries, name) ?? null) : [];
  }

  /** A map, to be read likewise. */
  arguments(name: string): Arguments {
    return new Arguments(lookup(this.#entries, name) ?? null);
  }

  /** Returns an argument that is a list of sequence numbers. */
  numbers(name: string, least: number = 1): readonly number[] {
    return this.#list(name).map((value) => toNumber(value, name, least));
  }

  /** Lock tokens, as the octets of delivery-tags. */
  tokens(name: string): readonly Uint8Array[] {
    return this.#list(name).map((value) => {
      if (typeof value === "object" && value !== null && "type" in value && value.type === "uuid") {
        return Buffer.from(value.value.replaceAll("-", ""), "hex");
      }
      throw new BadArgument(`${name} contains a value that is not a UUID`);
    });
  }

  /** Maps in a list. */
  each(name: string): readonly Arguments[] {
    return this.#list(name).map((value) => new Arguments(value));
  }

  #list(name: string): readonly Value[] {
    const value = lookup(this.#entries, name);
    if (Array.isArray(value)) return value as readonly Value[];
    if (typeof value === "object" && value !== null && "type" in value && value.type === "array") {
      return elements(value.value);
    }
    throw new BadArgument(`${name} is missing, or not an array`);
  }
}

function entriesOf(value: Value): Entries {
  if (typeof value === "object" && value !== null && "type" in value && value.type === "map") return value.value;
  throw new BadArgument("a map is missing where one is expected");
}

function toNumber(value: Value | undefined, name: string, least: number): number {
  const plain = typeof value === "object" && value !== null && "type" in value ? value.value : value;
  const number = typeof plain === "number" || typeof plain === "bigint" ? Number(plain) : Number.NaN;
  if (Number.isSafeInteger(number) && number >= least) return number;
  throw new BadArgument(`${name} is missing, or not a valid number`);
}
