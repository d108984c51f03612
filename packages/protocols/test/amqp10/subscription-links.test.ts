// When a link deletes the queue of its subscription. It never deletes one that is in use.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { attachSubscription, recoverSubscription } from "../../src/amqp10/subscriptions/attach-subscription.ts";
import { KeptSubscriptions } from "../../src/amqp10/subscriptions/kept-subscriptions.ts";
import { newClient } from "../client.ts";

const IN_USE = { kind: "refusal", name: "queue-in-use" } as const;
const LOCKED = { condition: "amqp:resource-locked" };

function stage(expiryPolicy = "never") {
  const queues = new Map<string, object>();
  const virtualHost = {
    sync: vi.fn(),
    route: () => ({ exchangeKind: "topic" as const }),
    describeQueue: (name: string) => queues.get(name),
    subscribe: vi.fn().mockResolvedValue({ cancel: async () => undefined }),
    requeue: async () => undefined,
    deleteQueue: vi.fn(async (_: object, name: string, conditions: object): Promise<object> => {
      expect(conditions).toEqual({ ifUnused: true, ifEmpty: false });
      queues.delete(name);
      return { messages: 0 };
    }),
    profile: undefined,
  };
  const quota = {
    forQueue: vi.fn(),
    forBindings: vi.fn(),
    declared: vi.fn(),
    consuming: vi.fn(),
    deleted: vi.fn(),
    bind: vi.fn().mockResolvedValue({ refusal: undefined }),
    async declareQueue(_: object, spec: { name: string }) {
      queues.set(spec.name, { spec });
      return spec;
    },
  };
  const connection = {
    virtualHost,
    quota,
    client: newClient(),
    traffic: {},
    keptSubscriptions: new KeptSubscriptions(),
    finish: vi.fn(),
    broke: () => ({ code: 0, ...IN_USE, text: "away" }),
    clientMark: "",
    socketCredit: {},
    user: "",
    vhost: "",
  };
  const source = {
    expiryPolicy,
    filter: undefined,
    capabilities: undefined,
    address: undefined,
    distributionMode: undefined,
    defaultOutcome: undefined,
    dynamic: false,
  };
  const link = {
    name: "s",
    credit: 0,
    peer: { source, desiredCapabilities: undefined },
    session: { peerContainer: "client", channel: 0 },
    accept: vi.fn(),
    detach: vi.fn(),
    context: { detached: vi.fn() },
    presettled: false,
    detached: false,
    draining: false,
  };
  return {
    ...connection,
    queues,
    link,
    attach: (key = "k") => attachSubscription(fake(link), fake(connection), fake(source), "x", key),
    recover: () => recoverSubscription(fake(link), fake(connection)),
    async detach(event: object = { by: "peer", closed: false }) {
      link.context.detached({ unsettled: [], ...event });
      await Promise.all(connection.finish.mock.calls.flat());
    },
  };
}

it.for([
  ["never", "peer", true, 0],
  ["never", "peer", false, 1],
  ["never", "session", true, 1],
  ["link-detach", "peer", false, 0],
  ["connection-close", "peer", false, 1],
  ["connection-close", "peer", true, 0],
  ["session-end", "session", false, 0],
] as const)(
  "with the expiry %s, a detach by the %s that closes (%s) leaves %i queues",
  async ([expiry, by, closed, left]) => {
    const { attach, detach, queues } = stage(expiry);
    await attach();
    await detach({ by, closed });
    expect(queues.size).toBe(left);
  },
);

it.for([
  ["peer", true, 0],
  ["peer", false, 1],
  ["session", true, 1],
] as const)("after a recovery, a detach by the %s that closes (%s) leaves %i queues", async ([by, closed, left]) => {
  const { attach, detach, recover, queues } = stage();
  await attach();
  await detach();
  await recover();
  await detach({ by, closed });
  expect(queues.size).toBe(left);
});

it("the client learns of each deletion that was refused or has failed", async () => {
  const { attach, detach, recover, virtualHost, link } = stage();
  virtualHost.deleteQueue.mockResolvedValue(IN_USE);
  for (const open of [attach, recover]) {
    await open();
    await detach({ by: "peer", closed: true });
  }
  expect(await attach("changed")).toMatchObject(LOCKED);
  expect(virtualHost.deleteQueue.mock.lastCall?.[2]).toMatchObject({ ifUnused: true });
  virtualHost.deleteQueue.mockRejectedValue(new Error("away"));
  await detach({ by: "peer", closed: true });
  expect(link.detach.mock.calls.map(([error]) => error)).toMatchObject([
    LOCKED,
    LOCKED,
    { description: expect.stringContaining("away") },
  ]);
});

it.for([0, 1])("a failed bind leaves the %i queues that existed", async (existing) => {
  const { attach, detach, quota, queues } = stage();
  if (existing > 0) await attach().then(() => detach());
  quota.bind.mockResolvedValue({ refusal: IN_USE });
  expect(await attach()).toMatchObject(LOCKED);
  expect(queues.size).toBe(existing);
});

it.for(["forQueue", "forBindings"] as const)("the quota %s refuses before a queue is declared", async (check) => {
  const { attach, quota, queues } = stage();
  quota[check].mockReturnValue(IN_USE);
  expect([await attach(), queues.size]).toEqual([IN_USE, 0]);
});
