import * as fc from "fast-check";
import { expect, it } from "vitest";
import { effectiveOfQueue } from "../../src/policies/effective.ts";

const limit = fc.nat(20);
const policies = fc.uniqueArray(
  fc.record({
    name: fc.string(),
    pattern: fc.constantFrom("^a", "b$", ""),
    "apply-to": fc.constantFrom("all", "queues", "exchanges", "quorum_queues"),
    priority: fc.nat(9),
    definition: fc.record({ "max-length": limit }),
  }),
  { selector: ({ priority }) => priority, maxLength: 4 },
);
const settings = fc.record({ policies, operatorPolicies: policies });
const queues = fc.record({
  name: fc.constantFrom("a", "b", "ab"),
  type: fc.constantFrom("classic", "quorum"),
  arguments: fc.constant(""),
  policy: fc.record({ maxLength: limit }, { requiredKeys: [] }),
});

it("takes the lowest limit of the argument and the two best policies, whatever applied before", async () => {
  await fc.assert(
    fc.property(queues, settings, settings, (queue, earlier, current) => {
      const limits = Object.values(current).map(
        (all) =>
          all
            .filter(
              (policy) =>
                ["all", "queues", `${queue.type}_queues`].includes(policy["apply-to"]) &&
                queue.name.match(policy.pattern),
            )
            .toSorted((a, b) => b.priority - a.priority)[0]?.definition["max-length"],
      );
      const [expected] = [queue.policy.maxLength, ...limits].filter((each) => each !== undefined).sort((a, b) => a - b);
      const effective = effectiveOfQueue({ ...queue, ...effectiveOfQueue(queue, earlier) }, current);
      expect(effective.policy?.maxLength).toBe(expected);
      expect(effective).toEqual(effectiveOfQueue(queue, current));
    }),
    { seed: 1 },
  );
});
