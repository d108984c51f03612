// A lease whose write was not answered is removed only if it has its holder's token.

import { fake, quietLog } from "@amqp/harness/fake.ts";
import { JetStreamError } from "@amqp/jetstream";
import { expect, it, vi } from "vitest";
import { Leases } from "../../src/queue/leases.ts";

const OWN = Buffer.from("own");
const SILENCE = new JetStreamError("silent", { code: 0, timeout: true });

function stage(token: string) {
  const lifetime: object = { sleep: () => Object.assign(lifetime, { hasEnded: true }), hasEnded: false };
  const get = async () => ({ sequence: 5, payload: Buffer.from(token) });
  const store = { lifetime, get, append: vi.fn().mockResolvedValue(1), purge: vi.fn(), log: quietLog };
  return { ...store, leases: new Leases(fake(store), "lease", () => 60_000) };
}

it.for<["take" | "renew", string, number[]]>([
  ["take", "own", [6]],
  ["take", "other", []],
  ["renew", "own", [2, 6]],
  ["renew", "other", [2]],
])("after an unanswered %s, the token '%s' is purged below %j", async ([write, token, ends]) => {
  const { leases, append, purge } = stage(token);
  if (write === "renew") await leases.take(7, OWN);
  append.mockRejectedValue(SILENCE);
  await expect(leases[write](7, OWN)).rejects.toBe(SILENCE);
  await leases.end(7);
  expect(purge.mock.calls).toEqual(ends.map((end) => ["lease.7", end]));
  expect(await leases.renew(7)).toBe(false);
});

it("a lease outlasts its lock, and permits no write after another gateway has taken it", async () => {
  const { leases, append } = stage("own");
  expect([await leases.adopt(7, Buffer.from("other")), await leases.adopt(7, OWN)]).toEqual([false, true]);
  expect(append.mock.lastCall?.[0]).toMatchObject([
    { headers: { "Nats-TTL": "61s", "Nats-Expected-Last-Subject-Sequence": "5" } },
  ]);
  expect(await leases.yieldIfTakenOver(7)).toBe(true);
  expect(await leases.fence("7", async () => "written")).toBeUndefined();
});
