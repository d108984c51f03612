// Serial numbers: delivery-ids, transfer-ids and delivery-counts wrap around at 2^32 (RFC 1982, AMQP 2.8.10). Plain
// comparison and subtraction are wrong for them.

/** The number that comes `by` after another. */
export function advance(serial: number, by: number): number {
  return (serial + by) >>> 0;
}

/** How many steps lead from one number up to another: 0 to 2^32 - 1. Half of them and more mean that it lies behind. */
export function distance(from: number, to: number): number {
  return (to - from) >>> 0;
}

/** Whether `to` is not behind `from`. */
export function inOrder(from: number, to: number): boolean {
  return distance(from, to) < 2 ** 31;
}

/**
 * The remainder of a grant of `granted` steps from `seen`, once `sent` is reached. It is 0 if the peer lowered its
 * grant with messages in flight, which it could not count.
 */
export function remaining(granted: number, seen: number, sent: number): number {
  return Math.max(0, granted - distance(seen, sent));
}
