import { fake } from "@amqp/harness/fake.ts";
import type { Management } from "@amqp/protocols";
import { expect, it } from "vitest";
import { parseDefinitions } from "../src/definitions/format.ts";
import { planImport } from "../src/definitions/import.ts";

it("stops checking a file after 1,000 problems", () => {
  const file = JSON.stringify({ queues: Array(2_000).fill({}) });
  expect(() => parseDefinitions(file, "/")).toThrow(/queues\[999\].*\nthe rest of the file was not checked$/);
});

it("plans more bindings than a call can have arguments", async () => {
  const file = { queues: [{ name: "q", durable: false }], bindings: [{ source: "x", destination: "q" }] };
  const definitions = parseDefinitions(JSON.stringify(file), "/");
  const management = fake<Management>({
    size: { queues: 0, bindings: 0, exchanges: 0 },
    preview: async () => ({ queue: () => "new", binding: () => "new" }),
    exchanges: () => [{ name: "x", kind: "direct", arguments: {} }],
    queues: async () => ({ items: [] }),
    settings: undefined,
    inspector: { nats: { outlets: () => [] } },
  });
  const bindings = Array(150_000).fill(definitions.bindings[0]);
  const plan = await planImport({ ...definitions, bindings }, async () => management);
  expect([plan.problems, plan.bindings.length]).toEqual([[], 150_000]);
});
