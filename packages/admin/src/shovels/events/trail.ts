/**
 * An event's trail lists the places where it has been, so that no shovel brings it back to one of them.
 *
 * The trail travels in a header, and begins with a hash of the event's id and body. An application that copies the
 * header to a follow-up event gives that event another id or body, and so starts a new trail.
 */
import { createHash, hash } from "node:crypto";

export const NATS_TRAIL_HEADER = "Amqp-Seen";
export const AMQP_TRAIL_HEADER = "x-nats-seen";
const MARK_LENGTH = 11;
/** Enough for ten crossings in each direction. */
const MAX_MARKS = 64;
const TRAIL = /^[\w,-]{1,1024}$/;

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
  readonly #bodyHash: string;
  readonly #marks: readonly string[];

  /** `header` is the trail that the event carries, and `id` its message id. */
  constructor(header: string | undefined, id: string | undefined, body: Uint8Array) {
    this.#bodyHash = createHash("sha256").update(body).digest("base64url");
    const [identity, ...marks] = header !== undefined && TRAIL.test(header) ? header.split(",") : [];
    this.#marks = identity !== undefined && identity === this.#identity(id) ? marks : [];
  }

  get isTooLong(): boolean {
    return this.#marks.length > MAX_MARKS;
  }

  includesAny(places: readonly Place[]): boolean {
    return this.#marks.length > 0 && places.some((place) => this.#marks.includes(markOf(place)));
  }

  /** Returns the header for the event after it has left these places. `id` is its message id on the other side. */
  toHeader(id: string | undefined, places: readonly Place[]): string {
    return [this.#identity(id), ...new Set([...this.#marks, ...places.map(markOf)])].join(",");
  }

  #identity(id: string | undefined): string {
    return markOf([this.#bodyHash, id]);
  }
}

function markOf(place: Place): string {
  return hash("sha256", JSON.stringify(place), "base64url").slice(0, MARK_LENGTH);
}
