import * as fc from "fast-check";
import { expect, it } from "vitest";
import { tenantStreamName } from "../../src/nats/provision/placement.ts";

const names = fc.oneof(
  fc.string({ unit: fc.constantFrom("a", "A", "_", "-", ".", "="), minLength: 1, maxLength: 3 }),
  fc.string({ unit: "binary", minLength: 1, maxLength: 255 }),
);

it("gives different tenants valid stream names that differ in more than case", async () => {
  await fc.assert(
    fc.property(names, names, (one, other) => {
      const [first, second] = [tenantStreamName("AMQP_V", one), tenantStreamName("AMQP_V", other)];
      expect(first).toMatch(/^AMQP_V_[a-z0-9=-]{1,81}$/);
      expect(first === second).toBe(one === other);
    }),
    { seed: 36, numRuns: 2_000 },
  );
});
