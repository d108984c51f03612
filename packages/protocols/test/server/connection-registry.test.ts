// Each limit of connections has its own refusal, counts what is open now, and drops handshakes where it says so.
import { describe, expect, it } from "vitest";
import { ConnectionRegistry, originOf } from "../../src/server/connection-registry.ts";
import { DEFAULT_LIMITS } from "../../src/server/limits.ts";

const from = (origin: string) => {
  const dropped: string[] = [];
  return { origin, dropped, drop: (reason: string) => void dropped.push(reason) };
};

describe("ConnectionRegistry", () => {
  it.each([
    ["too-many-connections", { connections: 2 }, "b", "v"],
    ["too-many-from-address", { connectionsPerAddress: 2 }, "a", "v"],
    ["too-many-of-user", { connectionsPerUser: 2 }, "b", "u"],
  ])("%s, until one has gone", (name, limit, origin, user) => {
    const registry = new ConnectionRegistry();
    const limits = { ...DEFAULT_LIMITS, ...limit };
    const leave = [from("a"), from("a")].map((one) => registry.opened(one, "u", limits));
    expect(registry.opened(from(origin), user, limits)).toMatchObject({ kind: "refusal", name, code: 530 });
    const [first] = leave;
    if (typeof first === "function") first();
    expect(registry.opened(from(origin), user, limits)).toBeTypeOf("function");
    expect(registry.statistics()).toMatchObject({ connections: 2, opened: 3 });
  });

  it("drops the oldest handshake for a new one", () => {
    const registry = new ConnectionRegistry();
    const limits = { ...DEFAULT_LIMITS, handshakes: 2 };
    const [first, second, third] = [from("a"), from("a"), from("b")];
    for (const one of [first, second, third]) expect(registry.accepted(one, limits)).toBe(true);
    expect([first, second, third].map(({ dropped }) => dropped.length)).toEqual([1, 0, 0]);
    registry.handshakeEnded(second);
    expect(registry.accepted(from("c"), limits)).toBe(true);
    expect(third.dropped).toEqual([]);
    expect(registry.statistics()).toMatchObject({ handshakes: 2, droppedHandshakes: 1, accepted: 4 });
  });

  it("accepts no more sockets than connections and handshakes together, until one is closed", () => {
    const registry = new ConnectionRegistry();
    const limits = { ...DEFAULT_LIMITS, connections: 1, handshakes: 1 };
    const closing = [from("a"), from("a")];
    for (const one of closing) {
      registry.accepted(one, limits);
      registry.handshakeEnded(one);
    }
    expect(registry.accepted(from("b"), limits)).toBe(false);
    for (const one of closing) registry.closed(one);
    expect(registry.accepted(from("b"), limits)).toBe(true);
    expect(registry.statistics()).toMatchObject({ sockets: 1 });
  });
});

describe("originOf", () => {
  it.each([
    ["192.0.2.7:5000", "192.0.2.7"],
    ["::ffff:192.0.2.7:5000", "192.0.2.7"],
    ["2001:db8:1:2:3:4:5:6:5000", "2001:db8:1:2::/64"],
    ["2001:db8:1:2:ffff::9:5000", "2001:db8:1:2::/64"],
    ["2001:db8::1:5000", "2001:db8:0:0::/64"],
    ["::1:5000", "0:0:0:0::/64"],
    ["fe80::1%eth0:5000", "fe80:0:0:0::/64"],
  ])("%s is %s", (remote, origin) => {
    expect(originOf(remote)).toBe(origin);
  });
});
