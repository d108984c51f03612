// Lists stored messages without their bodies. NATS tells each one's size, and a header holds its time to live.
import { CodecError, Message } from "@amqp/codec10";
import { type Browser, ROLLUP_HEADER, rollupIn, type Stream } from "@amqp/jetstream/internal";
import { readMessage, timeToLive } from "../message.ts";

/** Milliseconds, or `none`. A stored message may lack it, as those of other NATS clients do. */
const TTL_HEADER = "Sb-Ttl";
const NO_TTL = "none";
/** The most that the header adds to a message. */
export const TTL_HEADER_BYTES = 32;
export const WITHOUT_TTL: Readonly<Record<string, string>> = { [TTL_HEADER]: NO_TTL };
export const PAGE_MESSAGES = 2_000;
/** Reading a smaller stream costs less than the temporary consumer of a listing. */
const MIN_LISTED_STREAM_BYTES: number = 1024 * 1024;

export interface Listed {
  readonly subject: string;
  readonly sequence: number;
  /** When it was stored, in milliseconds since the epoch. */
  readonly time: number;
  readonly bytes: number;
  readonly isRollup?: boolean | undefined;
  /** The message's own, in milliseconds. Always set with {@link ListedRange.needsTtl}. */
  readonly timeToLive: number | undefined;
}

export interface ListedRange {
  readonly above: number;
  readonly upTo: number;
  /** Messages that lack the header are read whole. */
  readonly needsTtl?: boolean;
}

/** The header to store with a message; undefined if the bytes are no message. */
export function ttlHeaderOf(payload: Uint8Array): Readonly<Record<string, string>> | undefined {
  try {
    const ttl = timeToLive(new Message(payload));
    return ttl === Number.POSITIVE_INFINITY ? WITHOUT_TTL : { [TTL_HEADER]: `${ttl}` };
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/**
 * Yields pages that are not empty. A listing can come from a server that lags, so the stream's leader says where the
 * range ends.
 */
export async function* listPages(
  stream: Stream,
  browser: Browser,
  filter: string,
  { above, upTo, needsTtl = false }: ListedRange,
  streamBytes: number,
): AsyncGenerator<readonly Listed[]> {
  let readsBodiesUpTo = 0;
  let position = above;
  while (position < upTo && !stream.space.isClosed) {
    const next = await stream.nextAbove(filter, position);
    if (next === undefined || next > upTo) return;
    const count = Math.min(PAGE_MESSAGES, upTo - next + 1);
    const mayList = next > readsBodiesUpTo && streamBytes >= MIN_LISTED_STREAM_BYTES;
    let page = mayList ? await listHeaders(stream, filter, next, count) : [];
    const unknown = needsTtl ? page.findLastIndex((each) => each.timeToLive === undefined) : -1;
    if (unknown >= 0 || page.length === 0) {
      readsBodiesUpTo = page[unknown]?.sequence ?? readsBodiesUpTo;
      page = (await browser.browse(filter, next, unknown >= 0 ? unknown + 1 : count)).map(
        ({ head, payload, subject, sequence, time }) => ({
          subject,
          sequence,
          time,
          bytes: payload.length,
          isRollup: rollupIn(head) !== "",
          timeToLive: needsTtl ? timeToLive(readMessage(payload)) : undefined,
        }),
      );
    }
    const wanted = page.filter(({ sequence }) => sequence <= upTo);
    if (wanted.length > 0) yield wanted;
    position = page.at(-1)?.sequence ?? next;
  }
}

/** Lists messages without their bodies. The list is empty if NATS creates no consumer, as at an account's limit. */
async function listHeaders(stream: Stream, filter: string, from: number, count: number): Promise<readonly Listed[]> {
  const listed = await stream.consumers.list([filter], from - 1, count).catch(() => []);
  return listed.map(({ subject, sequence, time, headers }) => {
    const text = headers?.get(TTL_HEADER) ?? "";
    const ttl = text === NO_TTL ? Number.POSITIVE_INFINITY : /^\d+$/.test(text) ? Number(text) : undefined;
    const bytes = Number(headers?.last("Nats-Msg-Size")) || 0;
    return { subject, sequence, time, bytes, isRollup: headers?.has(ROLLUP_HEADER), timeToLive: ttl };
  });
}
