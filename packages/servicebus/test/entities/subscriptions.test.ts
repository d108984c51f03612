import { encodeMessage, Message, typed, type Value } from "@amqp/codec10";
import { fake, real } from "@amqp/harness/fake.ts";
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import { compileRule, type Rule, type RuleDescription } from "../../src/descriptions/rule.ts";
import type { Subscription } from "../../src/entities/subscription.ts";
import { Subscriptions } from "../../src/entities/subscriptions.ts";

const compile = (filter: RuleDescription["filter"]): Rule => compileRule({ name: "r", filter, createdAt: 0 });

function subscribe(rules: readonly (readonly Rule[])[]): Subscriptions {
  const subscriptions = new Subscriptions();
  for (const [path, compiledRules] of rules.entries())
    subscriptions.set(`${path}`, fake<Subscription>({ compiledRules: real(compiledRules) }));
  return subscriptions;
}

function message(subject: string | undefined, properties: Readonly<Record<string, Value>>): Message {
  const applicationProperties = Object.entries(properties);
  return new Message(encodeMessage({ properties: { subject }, applicationProperties, body: Buffer.alloc(0) }));
}

it("finds the rules that evaluating each would find, in their order", async () => {
  const [labels, names] = [fc.constantFrom("a", "b"), fc.constantFrom("x", "X", "y")];
  const date = { type: "dateTime", value: new Date(1).toISOString() };
  const wanted = fc.dictionary(names, fc.constantFrom("1", 1, 1.5, true, date, { type: "double", value: "1" }), {
    maxKeys: 2,
  });
  const filter = fc.oneof(
    fc.constantFrom("1=1", "x LIKE '1'"),
    fc.record({ label: labels, properties: wanted }, { requiredKeys: [] }),
  );
  const value = fc.constantFrom<Value>(
    "1",
    1,
    1n,
    true,
    null,
    typed("double", 1.5),
    typed("timestamp", 1n),
    Buffer.from("1"),
  );
  const filters = fc.array(fc.array(filter, { maxLength: 4 }));
  await fc.assert(
    fc.property(
      filters,
      fc.option(labels, { nil: undefined }),
      fc.dictionary(names, value),
      (all, label, properties) => {
        const [rules, sent] = [all.map((own) => own.map(compile)), message(label, properties)];
        const expected = rules.map((own) => own.filter((rule) => rule.matches(sent))).filter((own) => own.length > 0);
        expect([...subscribe(rules).match(sent).values()]).toEqual(expected);
      },
    ),
  );
});

it("evaluates one of a thousand correlation filters", () => {
  const matches = vi.fn(() => true);
  const rules = Array.from({ length: 1_000 }, (_, id) => [{ ...compile({ label: "a", properties: { id } }), matches }]);
  expect(subscribe(rules).match(message("a", { id: 7 })).size).toBe(1);
  expect(matches).toHaveBeenCalledOnce();
});
