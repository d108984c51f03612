/**
 * An event's trail lists the places where it has been, so that no shovel brings it back to one of them.
 *
 * The trail travels in a header, and begins with a hash of the event's id and body. An application that copies the
 * header to a follow-up event gives that event another id or body, and so starts a new trail.
 *
 * A dead letter starts a new trail too, because its consumer no longer has it. The trail then counts these rounds, so
 * that a circle through dead letters can be slowed down. Ending that circle would lose the event.
 */
import { createHash, hash } from "node:crypto";
import { getField, type Properties } from "@amqp/codec";
import { textOf } from "@amqp/protocols";

export const NATS_TRAIL_HEADER = "Amqp-Seen";
export const AMQP_TRAIL_HEADER = "x-nats-seen";
const MARK_LENGTH = 11;
/** Enough for ten crossings in each direction. */
const MAX_MARKS = 64;
const TRAIL = /^[\w,-]{1,1024}$/;
/** It is shorter than the mark of a place. */
const ROUNDS_MARK = /^\d{1,2}$/;
/** An event may die this often without a rest. It then rests one second longer in each round, up to the limit. */
const FREE_ROUNDS = 3;
const MAX_REST_SECONDS = 10;

/** The name of a subject, or of a route in AMQP. */
export type Place = readonly (string | undefined)[];

export const subjectPlace = (subject: string): Place => ["subject", subject];

/**
 * The places of an event that crosses between a route and a subject. The routing key may be lost on the way, so the
 * pair of the exchange and the subject counts as a place too.
 */
export function routePlaces(vhost: string, exchange: string, key: string, subject: string): readonly Place[] {
  const route = ["route", vhost, exchange, key];
  return exchange === "" ? [route] : [route, ["pair", vhost, exchange, subject]];
}

export class Trail {
  /** How long the event waits before it crosses. Undefined unless it has just died once more in a circle. */
  readonly restMs: number | undefined;
  readonly #bodyHash: string;
  readonly #marks: readonly string[];

  private constructor(bodyHash: string, marks: readonly string[], restMs?: number) {
    this.#bodyHash = bodyHash;
    this.#marks = marks;
    this.restMs = restMs;
  }

  /** `header` is the trail that the event carries, and `id` its message id. */
  static inNats(header: string | undefined, id: string | undefined, body: Uint8Array): Trail {
    const bodyHash = createHash("sha256").update(body).digest("base64url");
    const [identity, ...marks] = header !== undefined && TRAIL.test(header) ? header.split(",") : [];
    return new Trail(bodyHash, identity !== undefined && identity === markOf([bodyHash, id]) ? marks : []);
  }

  /** No event from NATS has `x-death`, so a message with that header has died since its last crossing. */
  static inAmqp({ headers = [], messageId }: Properties, body: Uint8Array): Trail {
    const trail = Trail.inNats(textOf(getField(headers, AMQP_TRAIL_HEADER)), messageId, body);
    if (trail.isEmpty || getField(headers, "x-death") === undefined) return trail;
    const former = Number(trail.#marks.find((mark) => ROUNDS_MARK.test(mark)) ?? 0);
    const rounds = Math.min(former + 1, FREE_ROUNDS + MAX_REST_SECONDS);
    return new Trail(trail.#bodyHash, [`${rounds}`], rounds > FREE_ROUNDS ? (rounds - FREE_ROUNDS) * 1000 : undefined);
  }

  get isEmpty(): boolean {
    return this.#marks.length === 0;
  }

  get isTooLong(): boolean {
    return this.#marks.length > MAX_MARKS;
  }

  includesAny(places: readonly Place[]): boolean {
    return !this.isEmpty && places.some((place) => this.#marks.includes(markOf(place)));
  }

  /** Returns the trail of the event after it has left these places. */
  after(places: readonly Place[]): Trail {
    return new Trail(this.#bodyHash, [...new Set([...this.#marks, ...places.map(markOf)])], this.restMs);
  }

  /** `id` is the event's message id on the other side. */
  toHeader(id: string | undefined): string {
    return [markOf([this.#bodyHash, id]), ...this.#marks].join(",");
  }
}

function markOf(place: Place): string {
  return hash("sha256", JSON.stringify(place), "base64url").slice(0, MARK_LENGTH);
}
