import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { newToken } from "../../src/nats/lock-tokens.ts";
import { Locks } from "../../src/queue/locks.ts";

interface Held {
  readonly token: Buffer;
}

/** As clients of .NET's school write a delivery-tag as a uuid, and back. */
function reorder(token: Buffer): Buffer {
  const [a, b, c] = [token.subarray(0, 4), token.subarray(4, 6), token.subarray(6, 8)].map((part) =>
    Buffer.from(part).reverse(),
  );
  return Buffer.concat([a as Buffer, b as Buffer, c as Buffer, token.subarray(8)]);
}

describe("locks", () => {
  const expired: Held[] = [];
  let locks: Locks<Held>;

  beforeEach(() => {
    vi.useFakeTimers();
    expired.length = 0;
    locks = new Locks<Held>(1_000, (held) => expired.push(held));
  });
  afterEach(() => {
    locks.close();
    vi.useRealTimers();
  });

  function lock(): Held {
    const held = { token: newToken(locks.size + 1, 0) };
    locks.add(held);
    return held;
  }

  it("are found by their tokens, in whichever order of octets", () => {
    const [one, two] = [lock(), lock()];
    expect(locks.find(one.token)).toBe(one);
    expect(locks.find(reorder(two.token))).toBe(two);
    expect(locks.find(Buffer.alloc(16))).toBeUndefined();
    expect(locks.find(Buffer.alloc(3))).toBeUndefined();
  });

  it("are not found by who holds others and tries the next tokens", () => {
    const [one, two] = [lock(), lock()];
    const next = Buffer.from(one.token);
    next.writeUInt8(next.readUInt8(15) + 1, 15);
    expect(next).not.toEqual(two.token);
    expect(locks.find(next)).toBeUndefined();
  });

  it("end when their time is up, each at its own", () => {
    const one = lock();
    vi.advanceTimersByTime(600);
    const two = lock();
    vi.advanceTimersByTime(401);
    expect(expired).toEqual([one]);
    expect(locks.take(one)).toBe(false);
    expect(locks.find(two.token)).toBe(two);
    vi.advanceTimersByTime(600);
    expect(expired).toEqual([one, two]);
    expect(locks.size).toBe(0);
  });

  it("last longer when they are renewed", () => {
    const [one, two] = [lock(), lock()];
    vi.advanceTimersByTime(900);
    expect(locks.renew(one, performance.now())).toBe(true);
    vi.advanceTimersByTime(900);
    expect(expired).toEqual([two]);
    expect(locks.take(one)).toBe(true);
    expect(locks.take(one)).toBe(false);
    expect(locks.renew(one, performance.now())).toBe(false);
    vi.advanceTimersByTime(2_000);
    expect(expired).toEqual([two]);
  });
});
