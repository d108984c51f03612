import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { GatewayNatsInspector } from "../src/monitoring/nats-inspector.ts";
import { OUTLET_COMPONENT, outletConsumer } from "../src/ports/outlets.ts";

it.for([
  [true, "unavailable"],
  [false, "missing"],
] as const)("an outlet that a cached list lacks is looked up again (found: %s)", async ([exists, state]) => {
  const value = { exchange: "events", forStream: undefined };
  const parameters = [{ component: OUTLET_COMPONENT, name: "audit", value }];
  const consumer = { queue: outletConsumer("audit"), isLeaderless: true };
  const context = {
    topology: { root: "amqp", settings: () => ({ parameters }) },
    jetstream: {
      foreignConsumers: async (_: unknown, isFresh: boolean) => (isFresh && exists ? [consumer] : []),
      locate: (name: string) => ({ stream: "AMQP", consumer: name }),
    },
  };
  const { outlets } = await new GatewayNatsInspector(fake(context), fake({}), async () => []).readers();
  expect(outlets).toMatchObject([{ name: "audit", state }]);
});
