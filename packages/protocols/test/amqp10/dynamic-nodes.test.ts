import { expect, it, vi } from "vitest";
import { declareDynamic } from "../../src/amqp10/links/dynamic-nodes.ts";

const refusal = { kind: "refusal" };

it.for<[string, object, string[]]>([
  ["queue", { declareQueue: () => refusal }, []],
  ["quota of bindings", { forBindings: () => refusal }, ["q"]],
  ["binding", { bind: () => ({ refusal }) }, ["q"]],
])("a temporary topic that is refused for its %s leaves nothing behind", async ([, change, deleted]) => {
  const quota = {
    declareQueue: () => ({ name: "q" }),
    forBindings: vi.fn(),
    bind: () => ({}),
    deleted: vi.fn(),
    ...change,
  };
  const virtualHost = { declareExchange: vi.fn(), deleteExchange: vi.fn(), deleteQueue: vi.fn() };
  const connection = { quota, virtualHost, client: {}, onDetach: vi.fn() };
  expect(await declareDynamic({} as never, connection as never, ["temporary-topic"])).toBe(refusal);
  await connection.onDetach.mock.lastCall?.[1]();
  expect(quota.deleted.mock.calls.flat()).toEqual(deleted);
  expect(virtualHost.deleteExchange).toHaveBeenCalledTimes(deleted.length);
  expect(virtualHost.deleteQueue.mock.calls).toMatchObject(
    deleted.map((name) => [{}, name, { ifUnused: false, ifEmpty: false }]),
  );
});
