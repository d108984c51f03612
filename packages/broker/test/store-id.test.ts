// The store's id decides whether definitions are imported again, so gateways must agree on it.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { readStoreId } from "../src/boot/store-id.ts";

const idIn = (bucket: object) =>
  readStoreId(fake({ virtualHost: { bucket, natsTimeout: 1_000, log: { warn: vi.fn() } } }));

it("gateways that start together get the same id", async () => {
  const written: Buffer[] = [];
  const bucket = {
    read: async () => ({ value: written[0] }),
    create: async (_: string, value: Buffer) => (written.push(value) === 1 ? 1 : "conflict"),
  };
  const [one, other] = await Promise.all([idIn(bucket), idIn(bucket)]);
  expect([other, await idIn(bucket)]).toEqual([one, one]);
});

it("a full store admits a gateway, but never passes for a known store", async () => {
  const bucket = { read: async () => ({ value: undefined }), create: () => Promise.reject(new Error("full")) };
  expect(await idIn(bucket)).not.toBe(await idIn(bucket));
});
