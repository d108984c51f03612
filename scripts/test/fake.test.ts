// The helper that builds typed fakes: which mistakes fail a test.

import { checkFakes, fake, type Parts, quietLog, real } from "@amqp/harness/fake.ts";
import { expect, expectTypeOf, it } from "vitest";

interface Store {
  readonly name: string;
  readonly limits: { readonly bytes?: number };
  readonly log: { warn(fields: object, text: string): void };
  list(): Promise<readonly { readonly id: number }[]>;
  close(): void;
}

it.for<[string, (store: Store) => unknown]>([
  ["fake.name", (store) => store.name],
  ["fake.close", (store) => store.close()],
  ["fake.limits.bytes", (store) => store.limits.bytes],
  ["fake.list().0.id", async (store) => (await store.list()).map(({ id }) => id)],
])("a read of the missing %s is reported, also if its error is caught", async ([path, read]) => {
  await Promise.allSettled([Promise.resolve(fake<Store>({ limits: {}, list: async () => [{}] })).then(read)]);
  expect(checkFakes).toThrow(`${path} was read`);
});

it.fails("a reported read fails a test whose assertions hold", () => {
  expect(fake<Store>({}).name).toBeUndefined();
});

it("an absent member, a real value and a matcher's probes are not reported", () => {
  for (const limits of [{ bytes: undefined }, real({})]) {
    const store = fake<Store>({ limits });
    expect([store.limits.bytes, store]).toEqual([undefined, { limits }]);
    expect(store.limits).toBe(store.limits);
  }
  expect(checkFakes).not.toThrow();
});

it.for([new TypeError("bug"), "store.close is not a function"])("the logged error '%s' is reported", (err) => {
  for (const log of [quietLog, fake<Store>({ log: { warn() {} } }).log]) {
    log.warn({ err: new Error("away") }, "failed");
    expect(checkFakes).not.toThrow();
    log.warn({ err }, "failed");
    expect(checkFakes).toThrow("A TypeError was logged");
  }
});

it("the compiler refuses a wrong result, and the absence of a required member", () => {
  expectTypeOf({ list: async () => [{ id: 1 }] }).toExtend<Parts<Store>>();
  expectTypeOf({ list: async () => [{ id: "1" }] }).not.toExtend<Parts<Store>>();
  expectTypeOf({ name: undefined }).not.toExtend<Parts<Store>>();
});
