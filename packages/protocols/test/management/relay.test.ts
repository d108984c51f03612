// A shovel's source loses only the messages that were acknowledged, and gives none without the right to read.

import { refuse } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Relay } from "../../src/management/relay.ts";
import { quietVerbs } from "../amqp091/rig.ts";
import { newClient } from "../client.ts";

it("completes a message once, and returns the others without counting a failure", async () => {
  const check = vi.fn();
  const host = {
    ...quietVerbs(),
    rights: { check },
    subscribe: vi.fn().mockResolvedValue({ cancel: vi.fn() }),
    requeue: vi.fn(),
  };
  const receiver = { deliver: vi.fn(), failed: vi.fn() };
  const cancel = await new Relay(fake(host), newClient()).consume("q", { prefetch: 3, arguments: {} }, receiver);
  const deliveries = [1, 2, 3].map((byte) => ({
    format: "amqp-0-9-1",
    properties: Buffer.of(0, 0),
    body: Buffer.of(byte),
    settle: vi.fn(),
  }));
  for (const [index, delivery] of deliveries.entries()) {
    if (index === 2) check.mockReturnValue(refuse("transactions"));
    host.subscribe.mock.lastCall?.[2].deliver(delivery);
  }
  receiver.deliver.mock.calls[0]?.[1]();
  await cancel();
  for (const [, acknowledge] of receiver.deliver.mock.calls) acknowledge();
  expect([receiver.deliver.mock.calls.length, receiver.failed.mock.calls.length]).toEqual([2, 1]);
  expect(deliveries.map(({ settle }) => settle.mock.calls.join())).toEqual(["complete", "release", "release"]);
  expect(host.requeue).toHaveBeenCalledExactlyOnceWith(deliveries.slice(1));
});
