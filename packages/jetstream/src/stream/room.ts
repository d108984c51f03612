/**
 * Computes how many more bytes a stream may take, from its own limit, its account's storage and its disk.
 *
 * Each limit has a reserve that clients cannot fill. Dead letters use it, so that full queues can be drained. Account
 * and disk are shared with the bucket, so a part of their reserve is left to leases and topology alone.
 */
import type { AccountLimits } from "../provision/rules.ts";

const MIB: number = 1024 * 1024;
const STREAM_RESERVE_RATIO = 0.1;
const SHARED_RESERVE_RATIO = 0.25;
/** The part of a shared reserve that dead letters may use. */
const DEAD_LETTER_RATIO = 0.75;
const MAX_RESERVE_BYTES: number = 256 * MIB;
/** The server rewrites blocks of up to 8 MiB to remove messages. */
export const MIN_DISK_RESERVE_BYTES: number = 32 * MIB;

export const DISK_LIMIT = "free disk space";

/** Sizes in bytes of one replica. A limit that does not exist or is unknown is infinite. */
export interface Usage {
  readonly streamBytes: number;
  readonly streamLimit: number;
  /**
   * Set for a stream that drops its oldest messages at `max_bytes`: its size above which nothing is admitted. The rest
   * is for NATS, which stores the copy of a due schedule before it deletes the schedule.
   */
  readonly quotaBytes?: number | undefined;
  readonly accountBytes: number;
  readonly accountLimit: number;
  readonly diskFree: number;
}

export interface Room {
  /** The room for clients' messages. It is negative above the limit. */
  readonly clientBytes: number;
  /** The room for the broker's own writes, such as dead letters. */
  readonly brokerBytes: number;
  /** The stream's size when clients have used their room. */
  readonly fullAtBytes: number;
  /** The reserve of the nearest limit. */
  readonly reserveBytes: number;
  /** Names the nearest limit. */
  readonly limit: string;
}

export function roomOf(usage: Usage): Room {
  const {
    streamBytes,
    streamLimit,
    quotaBytes = Number.POSITIVE_INFINITY,
    accountBytes,
    accountLimit,
    diskFree,
  } = usage;
  const below = (limit: string, free: number, reserve: number, brokerRatio: number): Room => {
    const reserveBytes = Math.min(Math.floor(reserve), MAX_RESERVE_BYTES);
    const clientBytes = free - reserveBytes;
    const brokerBytes = clientBytes + reserveBytes * brokerRatio;
    return { limit, reserveBytes, clientBytes, brokerBytes, fullAtBytes: Math.max(1, streamBytes + clientBytes) };
  };
  const diskReserve = Math.max((diskFree + accountBytes) * SHARED_RESERVE_RATIO, MIN_DISK_RESERVE_BYTES);
  const quotaReserve = Math.min(quotaBytes * STREAM_RESERVE_RATIO, MAX_RESERVE_BYTES);
  const rooms = [
    below("AMQP_STREAM_MAX_BYTES or max_bytes", streamLimit - streamBytes, streamLimit * STREAM_RESERVE_RATIO, 1),
    below(
      "max_file of the NATS account",
      accountLimit - accountBytes,
      accountLimit * SHARED_RESERVE_RATIO,
      DEAD_LETTER_RATIO,
    ),
    below(DISK_LIMIT, diskFree, diskReserve, DEAD_LETTER_RATIO),
    { ...below("max_bytes", quotaBytes - streamBytes, 0, 0), reserveBytes: quotaReserve },
  ];
  const nearest = rooms.reduce((least, room) => (room.clientBytes < least.clientBytes ? room : least));
  return { ...nearest, brokerBytes: Math.min(...rooms.map(({ brokerBytes }) => brokerBytes)) };
}

/** NATS counts every replica as usage. A tier's limit is for one replica, an untiered limit for all. */
export function accountUsage(account: AccountLimits, replicas: number): Pick<Usage, "accountBytes" | "accountLimit"> {
  const tier = account.tiers?.[`R${replicas}`];
  const { storage = 0, limits } = tier ?? account;
  return { accountBytes: storage / replicas, accountLimit: orUnlimited(limits?.max_storage) / (tier ? 1 : replicas) };
}

export function orUnlimited(limit: number = -1): number {
  return limit > 0 ? limit : Number.POSITIVE_INFINITY;
}
