import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Bucket } from "../src/bucket.ts";
import { Lease } from "../src/lease.ts";
import { openBucket } from "../src/nats.ts";
import { encodeRecord } from "../src/records.ts";
import { Topology } from "../src/topology.ts";

const sleep = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

function held(lease: Lease | "conflict"): Lease {
  if (lease === "conflict") throw new Error("the key is taken");
  return lease;
}

// NATS expires a lease's key by its own clock, so these tests take real time. They run side by side, each with its own
// key.
describe.concurrent("Lease", () => {
  let server: NatsServer;
  let bucket: Bucket;
  let watching: Topology;
  const seen: string[] = [];
  const seenOf = (id: string) => seen.filter((event) => event.startsWith(`${id} `));

  beforeAll(async () => {
    server = await startNats();
    bucket = await openBucket(await server.connect());
    const lost = (error: Error): void => {
      throw error;
    };
    watching = await Topology.open(await openBucket(await server.connect()), { root: "amqp", lost });
    watching.listen({
      queueChanged: () => {},
      gatewayChanged: (id, alive, isReleased) =>
        seen.push(`${id} ${alive ? "alive" : isReleased ? "released" : "expired"}`),
    });
  });
  afterAll(async () => {
    await watching.close();
    await server.stop();
  });

  it("is held through many times its time to live, and released at once", async () => {
    let lapsed = 0;
    const lease = held(await Lease.take(bucket, "r.a", { id: "a" }, { ttl: 2_000, lapsed: () => lapsed++ }));
    expect(await Lease.take(bucket, "r.a", { id: "b" }, { ttl: 1_000, lapsed: () => {} })).toBe("conflict");
    for (let i = 0; i < 50; i++) {
      await sleep(100);
      expect(lease.held()).toBe(true);
    }
    expect(watching.gateways().get("a")?.value).toEqual({ id: "a" });
    const released = lease.release();
    expect(lease.held()).toBe(false);
    await released;
    await watching.sync();
    expect(watching.gateways().has("a")).toBe(false);
    expect(seenOf("a")).toEqual(["a alive", "a released"]);
    expect(lapsed).toBe(0);
    await lease.release();
    const again = held(await Lease.take(bucket, "r.a", { id: "a2" }, { ttl: 1_000, lapsed: () => {} }));
    await again.release();
  });

  it("is known to be lost before the server lets the key go, which then reaches every mirror", async () => {
    // Its refreshes never arrive: the holder is cut off and must find out by its own clock.
    let calls = 0;
    const cut = cutOff(bucket, () => calls++ > 0);
    let lapsed = 0;
    const lease = held(await Lease.take(cut, "r.c", { id: "c" }, { ttl: 1_000, lapsed: () => lapsed++ }));
    await until(() => watching.gateways().has("c"));
    while (lease.held()) {
      expect(watching.gateways().has("c")).toBe(true);
      await sleep(5);
    }
    expect(lapsed).toBe(1);
    await until(() => !watching.gateways().has("c"));
    expect(seenOf("c")).toEqual(["c alive", "c expired"]);
    expect(lapsed).toBe(1);
  });

  it("is never renewed after it lapsed, whatever still arrives", async () => {
    // The answers come, but after the deadline: the key lives on at the server, and the lease does not.
    const late: Bucket = slow(bucket, 1_200);
    let lapsed = 0;
    const lease = held(await Lease.take(late, "r.d", { id: "d" }, { ttl: 1_000, lapsed: () => lapsed++ }));
    await until(() => lapsed === 1);
    for (let i = 0; i < 30; i++) {
      expect(lease.held()).toBe(false);
      await sleep(50);
    }
    expect(lapsed).toBe(1);
    await lease.release();
    await until(() => !watching.gateways().has("d"));
  });

  it("lapses at once if another writer changes or deletes the key, and leaves the key alone", async () => {
    let lapsed = 0;
    const lease = held(await Lease.take(bucket, "r.e", { id: "e" }, { ttl: 3_000, lapsed: () => lapsed++ }));
    const { revision } = await bucket.read("r.e");
    const theirs = await bucket.update("r.e", encodeRecord({ id: "other" }), revision);
    await until(() => lapsed === 1);
    expect(lease.held()).toBe(false);
    await lease.release();
    expect((await bucket.read("r.e")).revision).toBe(theirs);
  });

  it("survives a refresh whose answer was lost, and knows its own write again", async () => {
    let calls = 0;
    const deaf: Bucket = {
      ...bound(bucket),
      refresh: async (key, value, revision, ttl) => {
        const written = await bucket.refresh(key, value, revision, ttl);
        if (calls++ === 1) throw new Error("the answer was lost");
        return written;
      },
    };
    let lapsed = 0;
    const lease = held(await Lease.take(deaf, "r.f", { id: "f" }, { ttl: 2_000, lapsed: () => lapsed++ }));
    // More than two lifetimes of the lease, at three refreshes in each.
    await until(() => calls > 7 || lapsed > 0);
    expect(lease.held()).toBe(true);
    expect(lapsed).toBe(0);
    await lease.release();
    expect((await bucket.read("r.f")).value).toBeUndefined();
  });

  it("is taken by the second attempt where the answer to the first was lost", async () => {
    let calls = 0;
    const deaf: Bucket = {
      ...bound(bucket),
      refresh: async (key, value, revision, ttl) => {
        const written = await bucket.refresh(key, value, revision, ttl);
        if (calls++ === 0) throw new Error("the answer was lost");
        return written;
      },
    };
    const take = (id: string): Promise<Lease | "conflict"> =>
      Lease.take(deaf, "r.i", { id }, { ttl: 3_000, lapsed: () => {} });
    await expect(take("i")).rejects.toThrow("the answer was lost");
    expect(await take("other")).toBe("conflict");
    const lease = held(await take("i"));
    expect((await bucket.read("r.i")).revision).toBe(lease.revision);
    await lease.release();
    expect((await bucket.read("r.i")).value).toBeUndefined();
  });

  it("takes no time to live that NATS cannot keep", async () => {
    const lapsed = (): void => {};
    await expect(Lease.take(bucket, "r.g", {}, { ttl: 900, lapsed })).rejects.toThrow(RangeError);
    await expect(Lease.take(bucket, "r.g", {}, { ttl: 5_001, lapsed })).rejects.toThrow(RangeError);
  });

  it("outlives a restart of the server that is shorter than it, and not one that is longer", {
    concurrent: false,
  }, async () => {
    let lapsed = 0;
    const take = async (): Promise<Lease> =>
      held(await Lease.take(bucket, "r.h", { id: "h" }, { ttl: 4_000, lapsed: () => lapsed++ }));
    /** Milliseconds that the server was away. */
    const restart = async (): Promise<number> => {
      const began = performance.now();
      await server.restart(300);
      return performance.now() - began;
    };
    let lease = await take();
    // On a busy machine it may take as long as the lease: then it is no such restart, and there is another one.
    while ((await restart()) > 1_500) {
      await lease.release();
      await until(() => !watching.gateways().has("h"));
      lease = await take();
      lapsed = 0;
    }
    await sleep(4_500);
    expect(lease.held()).toBe(true);
    await server.restart(4_500);
    expect(lease.held()).toBe(false);
    await until(() => lapsed === 1);
    await until(() => !watching.gateways().has("h"));
  });
});

/** The same bucket's verbs as a plain object, so that a test may change one of them. */
function bound(bucket: Bucket): Bucket {
  return {
    within: (prefix) => bound(bucket.within(prefix)),
    create: (key, value) => bucket.create(key, value),
    update: (key, value, revision) => bucket.update(key, value, revision),
    remove: (key, revision) => bucket.remove(key, revision),
    read: (key) => bucket.read(key),
    refresh: (key, value, revision, ttl) => bucket.refresh(key, value, revision, ttl),
    lastRevision: () => bucket.lastRevision(),
    watch: (listener) => bucket.watch(listener),
  };
}

function cutOff(bucket: Bucket, isCut: () => boolean): Bucket {
  const none = (): Promise<never> => Promise.reject(new Error("no answer"));
  return {
    ...bound(bucket),
    refresh: (key, value, revision, ttl) => (isCut() ? none() : bucket.refresh(key, value, revision, ttl)),
    read: none,
  };
}

/** Delays the answers of every refresh but the first. */
function slow(bucket: Bucket, milliseconds: number): Bucket {
  let first = true;
  return {
    ...bound(bucket),
    refresh: async (key, value, revision, ttl) => {
      const written = await bucket.refresh(key, value, revision, ttl);
      if (!first) await sleep(milliseconds);
      first = false;
      return written;
    },
  };
}
