// A gateway of an earlier release beside outlets is a health warning.
import type { GatewayReport } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { ofGatewaysWithoutOutlets } from "../src/health/nats-streams.ts";

it.each([
  {
    hasOutlets: true,
    servesOutlets: undefined,
    texts: [expect.stringMatching(/on old \(process 2\) .* adds no copies/)],
  },
  { hasOutlets: false, servesOutlets: undefined, texts: [] },
  { hasOutlets: true, servesOutlets: true, texts: [] },
])("outlets: $hasOutlets, the second gateway serves them: $servesOutlets", ({ hasOutlets, servesOutlets, texts }) => {
  const gateways: GatewayReport[] = [fake({ servesOutlets: true }), fake({ host: "old", pid: 2, servesOutlets })];
  const troubles = ofGatewaysWithoutOutlets(gateways, fake({ nats: { hasOutlets: () => hasOutlets } }));
  expect(troubles.map(({ text }) => text)).toEqual(texts);
});
