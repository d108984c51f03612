import type { Refusal } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { declareDynamic } from "../../src/amqp10/links/dynamic-nodes.ts";
import { newClient } from "../client.ts";

const refusal = fake<Refusal>({ kind: "refusal" });

it.for<[string, object, string[]]>([
  ["queue", { declareQueue: async () => refusal }, []],
  ["quota of bindings", { forBindings: () => refusal }, ["q"]],
  ["binding", { bind: async () => ({ refusal }) }, ["q"]],
])("a temporary topic that is refused for its %s leaves nothing behind", async ([, change, deleted]) => {
  const quota = {
    declareQueue: async () => ({ name: "q" }),
    declareExchange: vi.fn(),
    forBindings: vi.fn(),
    bind: async () => ({}),
    deleted: vi.fn(),
    ...change,
  };
  const virtualHost = { deleteExchange: vi.fn(), deleteQueue: vi.fn() };
  const connection = {
    quota,
    virtualHost,
    client: newClient(),
    onDetach: vi.fn(),
  };
  expect(await declareDynamic(fake({}), fake(connection), ["temporary-topic"])).toBe(refusal);
  await connection.onDetach.mock.lastCall?.[1]();
  expect(quota.deleted.mock.calls.flat()).toEqual(deleted);
  expect(virtualHost.deleteExchange).toHaveBeenCalledTimes(deleted.length);
  expect(virtualHost.deleteQueue.mock.calls).toMatchObject(
    deleted.map((name) => [{}, name, { ifUnused: false, ifEmpty: false }]),
  );
});
