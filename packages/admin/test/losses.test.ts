// Which dropped messages raise a health warning, which remedy a loop gets, and which queues `migrate` warns of.
import type { ReturnCause } from "@amqp/broker";
import type { Inspector } from "@amqp/core/ports";
import { expect, it } from "vitest";
import { parseDefinitions } from "../src/definitions/format.ts";
import { loopRemedy, mainCause } from "../src/health/loops.ts";
import { Losses } from "../src/health/losses.ts";
import { findingsIn } from "../src/migrate/report.ts";

const MINUTE_MS = 60_000;
const USUAL = {
  name: "events",
  key: "audit",
  boundUntil: 100,
  dropsUntil: 100,
  perMinute: 10,
  exclusive: false,
  alternate: undefined as string | undefined,
};

it.each<[string, Partial<typeof USUAL>, after10Minutes: boolean, after70Minutes: boolean]>([
  ["a misspelled key", { key: "parcels.created" }, true, true],
  ["a key that nobody has bound", {}, true, false],
  ["an exchange that has lost its last binding", { boundUntil: 5 }, true, true],
  ["an exchange that never had a binding", { boundUntil: 0 }, false, false],
  ["an exchange with only exclusive subscribers", { exclusive: true }, false, false],
  ["an exchange with an alternate exchange", { alternate: "unwanted" }, false, false],
  ["an exchange whose alternate exchange is missing", { alternate: "missing" }, true, false],
  ["drops that have stopped", { dropsUntil: 4 }, false, false],
  ["a single stray message", { perMinute: 0 }, false, false],
  ["replies to callers that have left", { name: "", key: "amq.gen-1" }, false, false],
  ["a misspelled queue name", { name: "", key: "parcel" }, true, true],
])("%s", async (_, given, ...expected) => {
  const { name, key, boundUntil, dropsUntil, perMinute, exclusive, alternate } = { ...USUAL, ...given };
  const losses = new Losses("/", MINUTE_MS);
  const warned: boolean[] = [];
  for (let minute = 0; minute <= 70; minute++) {
    const last = Math.min(minute, dropsUntil);
    const count = { kind: "exchange", name, routingKey: key, time: last * MINUTE_MS, count: 1 + last * perMinute };
    const inspector = {
      discardCounts: async () => ({ items: [count] }),
      exchanges: () => [{ name: "events", alternate }, { name: "unwanted" }],
      bindings: () => (minute < boundUntil ? [{ exchange: "events", queue: "parcels", key: "parcel.created" }] : []),
      queuesFor: async () => [],
    } as unknown as Inspector;
    await losses.read(
      inspector,
      [{ name: "parcels", exclusive, autoDelete: false, policy: undefined }],
      minute * MINUTE_MS,
    );
    warned.push(losses.troubles.length > 0);
  }
  expect([warned[10], warned[70]]).toEqual(expected);
});

it.each<[ReturnCause, string, RegExp]>([
  ["closed", "quorum", /a lower delivery limit\.$/],
  ["closed", "classic", /has no delivery limit\.$/],
  ["detached", "quorum", /peek 'it'\\''s' --looping.*without a requeue\.$/],
  ["timeout", "quorum", /^Raise the consumer timeout/],
  ["abandoned", "entity", /--servicebus --looping.*lower MaxDeliveryCount/],
  ["released", "entity", /dead-letter such messages\.$/],
  ["session_lock_expired", "entity", /^Raise the entity's LockDuration/],
])("chooses the remedy for deliveries that were %s in a %s", (cause, type, remedy) => {
  const labels = { [type === "entity" ? "entity" : "queue"]: "it's" };
  expect(loopRemedy(labels, mainCause({ failed: 90 }, { failed: 91, [cause]: 5 }), type === "quorum")).toMatch(remedy);
});

it.each([
  ["3.13.7", ["limited"]],
  ["4.2.5", ["limited", "default"]],
  ["4.3.0", []],
  ["4.10.0", []],
])("names the queues of RabbitMQ %s whose delivery limit stops counting nacks", (version, named) => {
  const queues = [
    { name: "limited", arguments: { "x-delivery-limit": 3 } },
    { name: "default" },
    { name: "unlimited", arguments: { "x-delivery-limit": -1 } },
    { name: "classic", type: "classic" },
  ].map((queue) => ({ vhost: "/", type: "quorum", ...queue }));
  const definitions = parseDefinitions('{"queues":[]}', "/");
  const snapshot = { overview: { rabbitmq_version: version }, definitions, queues, plugins: [], connections: [] };
  expect(
    findingsIn(snapshot, "admin", 1).flatMap(({ text }) => /^queue (\w+) .*basic.nack/.exec(text)?.[1] ?? []),
  ).toEqual(named);
});

it("suggests a name only for the warnings that are shown, and lets other work run meanwhile", async () => {
  const names = Array.from({ length: 200 }, (_, index) => `device.${`${index}`.padStart(36, "0")}`);
  const lost = { kind: "queue", outcome: "dead_letter_unroutable", time: 0, count: 1 };
  const inspector = {
    discardCounts: async () => ({ items: names.map((name) => ({ ...lost, name, routingKey: `${name}.dead` })) }),
    exchanges: () => [],
    bindings: () => [],
    queuesFor: async () => [],
  } as unknown as Inspector;
  const queue = { exclusive: false, autoDelete: false, policy: { deadLetter: { exchange: "" } } };
  const losses = new Losses("/", MINUTE_MS);
  let hasYielded = false;
  setImmediate(() => {
    hasYielded = true;
  });
  await losses.read(
    inspector,
    names.map((name) => ({ ...queue, name })),
    0,
  );
  const suggested = losses.troubles.flatMap(({ text }) => /nearest queue name is "(.*)"/.exec(text)?.[1] ?? []);
  expect([losses.troubles.length, suggested.length, hasYielded]).toEqual([200, 50, true]);
  expect(suggested).toEqual(names.slice(0, 50));
});
