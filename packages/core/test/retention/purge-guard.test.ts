import { fake } from "@amqp/harness/fake.ts";
import { backgroundFailures, isLiteralSubject } from "@amqp/jetstream/util";
import { expect, it, vi } from "vitest";
import { PurgeGuard } from "../../src/retention/purge-guard.ts";
import { cheapestPurges } from "../../src/retention/purges.ts";
import { removableLike } from "../../src/retention/removable.ts";

const WANTED = [{ filter: "amqp.orders.created", first: 10, by: "work" }];

it.for([
  ["amqp.orders.created", 10, true],
  ["amqp.orders.created", 11, false],
  ["amqp.orders.paid", 99, true],
  ["amqp.orders.*.*", 99, true],
  ["amqp.orders.*", 11, false],
  ["amqp.*x.>", 11, false],
  ["amqp.>.paid", 11, false],
  [">", 10, true],
  ["", 11, false],
] as const)("a purge of '%s' below %i is allowed: %s", ([filter, below, isAllowed]) => {
  const error = vi.fn();
  const refusals = () => backgroundFailures()["purge-guard"] ?? 0;
  const before = refusals();
  const guard = new PurgeGuard(WANTED, fake({ error }));
  expect(guard.allows({ filter, below: 2 })).toBe(true);
  expect(guard.allows({ filter, below })).toBe(isAllowed);
  expect([error.mock.calls.length, refusals() - before]).toEqual(isAllowed ? [0, 0] : [1, 1]);
});

it.for(["amqp.x.a*", "amqp.x.>a", "amqp.x.#2A", "amqp.$pos.é"])("%s is a literal subject", (subject) => {
  expect(isLiteralSubject(subject)).toBe(true);
});

it.for(["amqp.x.*", "amqp.x.>", "amqp.*x.y", "amqp.>.y", "amqp..y", "amqp.x.\uFFFD"])(
  "no planner makes a filter of %s",
  (subject) => {
    expect(removableLike([{ subject, sequence: 20, messages: 1 }], "amqp", WANTED, 20)).toEqual([]);
    expect(cheapestPurges([subject], Array(1_000).fill("other.subject"), 0)).toEqual([">"]);
  },
);
