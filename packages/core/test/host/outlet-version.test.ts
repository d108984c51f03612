// The refusal of an outlet by a nats-server that is too old for it.

import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { createOutlet } from "../../src/host/outlets.ts";

it("an outlet for a stream names the version that it needs", async () => {
  // The answer of nats-server 2.12.15.
  const error = Object.assign(new Error('invalid JSON: can not unmarshal "flow_control"'), {
    code: 10025,
    timeout: false,
  });
  const refusal = await createOutlet(
    fake({
      topology: { root: "amqp", sync: async () => undefined, settings: () => real({ parameters: [] }) },
      jetstream: { consumerState: async () => undefined, createConsumer: () => Promise.reject(error) },
      changeSettings: async () => undefined,
    }),
    { name: "archive", exchange: "orders", forStream: true },
  );
  expect(refusal?.text).toContain("needs nats-server 2.14");
});
