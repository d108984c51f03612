// What an import applies and where it stops, and which queues a migration may consume.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { parseDefinitions } from "../../src/definitions/format.ts";
import { runImport } from "../../src/definitions/import.ts";
import { Policies } from "../../src/definitions/policies.ts";
import { withFederation } from "../../src/migrate/federation.ts";
import { RabbitMq } from "../../src/migrate/rabbitmq.ts";
import { deliveryLimitOf, mayCopy, mayRead, whyItStays } from "../../src/migrate/report.ts";

const definitions = (file: object) => parseDefinitions(JSON.stringify(file), "/");
const QUEUE = { vhost: "/", name: "q" };

it("an import skips what exists, and ends with the phase of a refusal", async () => {
  const run = vi.fn();
  const queues = [{ name: "queue q", vhost: "/", state: "new" as const, run: async () => ({ text: "full" }) }];
  const plan = {
    settings: [],
    exchanges: [{ state: "present" as const, run }],
    queues,
    bindings: [{ state: "new" as const, run }],
    users: [],
    parameters: [],
    entities: [],
  };
  expect(await runImport(fake(plan), () => undefined)).toEqual(["queue q: full"]);
  expect(run).not.toHaveBeenCalled();
});

it("a queue gets the limit of its highest matching policy, unless its own is lower", async () => {
  const all = [
    {},
    {},
    { vhost: "shop" },
    { pattern: "^other" },
    { "apply-to": "quorum_queues" },
    { "apply-to": "exchanges" },
  ].map((fields, priority) => ({
    name: `p${priority}`,
    pattern: "^q",
    priority,
    definition: { "max-length": 10 + priority },
    ...fields,
  }));
  const policies = await Policies.read(definitions({ policies: all }).policies, ["q"], []);
  const declared = [{}, { "x-max-length": 12 }, { "x-max-length": 10 }, { "x-queue-type": "quorum" }];
  expect(declared.map((args) => policies.ofQueue("/", "q", args).arguments["x-max-length"])).toEqual([
    11,
    11,
    undefined,
    14,
  ]);
});

it.for([
  [{}, true],
  [{ type: "quorum" }, true],
  [{ type: "stream" }, false],
  [{ type: "mqtt" }, false],
  [{ exclusive: true }, false],
  [{ auto_delete: true }, false],
  [{ name: "amq.gen-1" }, false],
] as const)("a queue with %j is moved: %s", ([fields, isMoved]) => {
  expect(whyItStays({ ...QUEUE, ...fields }) === undefined).toBe(isMoved);
});

it.for([
  [{ pattern: "^q" }, false],
  [{ pattern: "^first" }, false],
  [{ pattern: "^first", "apply-to": "queues" }, true],
  [{ pattern: "^other" }, true],
  [{ pattern: "(?>q)" }, false],
  [{ vhost: "shop" }, true],
  [{ definition: { "federation-upstream": "third" } }, true],
  [{ definition: { "federation-upstream-set": "all" } }, false],
] as const)("under a federation policy with %j, a queue is moved: %s", ([fields, isMoved]) => {
  const all = definitions({
    parameters: ["here", "third"].map((name) => ({ component: "federation-upstream", name, value: {} })),
    policies: [{ name: "p", pattern: ".", definition: { "federation-upstream": "here" }, ...fields }],
    bindings: [
      { source: "first", destination: "second", destination_type: "exchange", routing_key: "" },
      { source: "second", destination: "q", destination_type: "queue", routing_key: "" },
    ],
  });
  expect(withFederation([QUEUE], all, new Set(["here"])).map((queue) => whyItStays(queue) === undefined)).toEqual([
    isMoved,
  ]);
});

it.for([
  ["classic", "4.2.0", undefined, 3, Number.POSITIVE_INFINITY],
  ["quorum", "3.13.0", undefined, undefined, Number.POSITIVE_INFINITY],
  ["quorum", "4.2.0", undefined, undefined, 20],
  ["quorum", "4.2.0", -1, 3, 3],
  ["quorum", "4.2.0", 0, 3, 0],
] as const)(
  "a %s queue of %s with the argument %s and the policy %s has the delivery limit %d",
  ([type, version, own, policy, limit]) => {
    const queue = {
      ...QUEUE,
      type,
      arguments: { "x-delivery-limit": own },
      effective_policy_definition: { "delivery-limit": policy },
    };
    expect(deliveryLimitOf(queue, version)).toBe(limit);
  },
);

it.for([
  [".*", true],
  ["^orders", false],
  ["", false],
] as const)("the write pattern %j permits a copy on RabbitMQ: %s", ([write, expected]) => {
  const all = definitions({
    users: [{ name: "ada" }],
    permissions: [{ user: "ada", vhost: "/", configure: "", write, read: ".*" }],
  });
  expect([mayCopy(all, "ada", "/"), mayRead(all, "ada", "/"), mayRead(all, "ada", "shop")]).toEqual([
    expected,
    true,
    false,
  ]);
});

it("a login that was given for HTTPS is not used for plain AMQP", () => {
  const rabbit = new RabbitMq("https://ada:secret@old.test");
  const listeners = [
    { protocol: "amqp", port: 1 },
    { protocol: "amqp/ssl", port: 2 },
  ];
  expect(rabbit.amqpUri({ listeners }, undefined)).toMatchObject({ isTls: true, port: 2 });
  expect(() => rabbit.amqpUri({ listeners: listeners.slice(0, 1) }, undefined)).toThrow("with TLS");
});
