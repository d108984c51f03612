// A JMS client creates and deletes entities only with the right Manage, and deletes none that is in use.

import { fake } from "@amqp/harness/fake.ts";
import { KeyedMutex } from "@amqp/util";
import { expect, it, vi } from "vitest";
import { JmsEntities } from "../../src/links/jms-entities.ts";

function stage() {
  const scene = { lacks: "", isKeptHere: false, isKeptElsewhere: false, by: "peer", closed: true, namespace: "" };
  const all: object[] = [];
  // Each deletion begins with `inTurn`.
  const records = {
    all,
    get: vi.fn(),
    read: vi.fn(),
    write: async (record: object) => all.push(record) > 0,
    inTurn: vi.fn(),
  };
  const shared = {
    records,
    exchanges: { declared: vi.fn() },
    entities: { keepers: { changes: new KeyedMutex(), add: vi.fn(), has: () => scene.isKeptHere } },
    store: { announcements: { isKept: async () => scene.isKeptElsewhere }, log: { info: vi.fn() } },
  };
  const rights = Object.assign(scene, {
    check: (_: string, right: string) => (right === scene.lacks ? `needs ${right}` : undefined),
    holderOf: vi.fn(),
  });
  const connection = {
    peer: () => ({ containerId: "client", properties: undefined }),
    onDetach: vi.fn(),
    finish: (work: unknown) => work,
    signal: undefined,
    remote: "",
  };
  const link = {
    name: "s",
    peer: {
      source: { expiryPolicy: "never", filter: undefined, capabilities: undefined },
      desiredCapabilities: undefined,
    },
    accept: vi.fn(),
    detach: vi.fn(),
    context: { detached: vi.fn() },
  };
  return { scene, records, link, jms: new JmsEntities(fake(shared), fake(rights), fake(connection)) };
}

const IN_USE = [
  [{ isKeptHere: true }, "in use"],
  [{ isKeptElsewhere: true }, "in use"],
  [{ isKeptElsewhere: undefined }, "in use"],
] as const;

it.for([...IN_USE, [{ lacks: "Listen" }, "needs Listen"], [{ lacks: "Manage" }, "needs Manage"]] as const)(
  "a subscription with %j is refused: %s",
  async ([change, text]) => {
    const { scene, link, jms } = stage();
    Object.assign(scene, change);
    await expect(jms.subscribe(fake(link), "t")).rejects.toThrow(text);
  },
);

it.for([...IN_USE, [{ lacks: "Manage" }, "needs Manage"], [{ namespace: "other" }, "subscription"]] as const)(
  "an unsubscribe with %j is refused: %s",
  async ([change, text]) => {
    const { scene, link, jms } = stage();
    await jms.subscribe(fake(link), "t");
    Object.assign(scene, change);
    await expect(jms.attachForUnsubscribe(fake(link))).rejects.toThrow(text);
  },
);

it.for([
  [{}, 1],
  [{ closed: false }, 0],
  [{ by: "session" }, 0],
  [{ lacks: "Manage" }, 0],
  [{ isKeptElsewhere: true }, 0],
] as const)("the end of an unsubscribe with %j deletes %i", async ([change, deletions]) => {
  const { scene, records, link, jms } = stage();
  await jms.subscribe(fake(link), "t");
  expect(records.all).toMatchObject([{ isTemporary: false }]);
  await jms.attachForUnsubscribe(fake(link));
  await link.context.detached(Object.assign(scene, change));
  expect(records.inTurn).toHaveBeenCalledTimes(deletions);
});
