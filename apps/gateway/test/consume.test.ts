// The consume command acknowledges a message only after it has written the message to its output.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Management } from "../../../packages/protocols/src/management/management.ts";
import { consume } from "../src/cli/messages/messages.ts";

it.for([
  [undefined, "complete", "fulfilled"],
  ["EPIPE", "requeue", "rejected"],
  ["ENOSPC", "requeue", "rejected"],
] as const)("with the output error %s, the message is settled with %s", async ([code, outcome, status]) => {
  const write = vi.spyOn(process.stdout, "write").mockImplementation((_, done: unknown) => {
    if (typeof done === "function") done(code && Object.assign(new Error(code), { code }));
    return true;
  });
  onTestFinished(() => write.mockRestore());
  const subscribe = vi.fn().mockResolvedValue({ cancel: vi.fn() });
  const consuming = consume(new Management(fake({ subscribe, inspector: {} }), undefined, fake({})), "q", {
    count: 1,
    json: true,
    allowLoss: true,
  });
  const settle = vi.fn();
  subscribe.mock.lastCall?.[2].deliver({
    exchange: "",
    routingKey: "q",
    time: 0,
    properties: Buffer.of(0, 0),
    body: Buffer.of(),
    settle,
  });
  expect(await Promise.allSettled([consuming])).toMatchObject([{ status }]);
  await nextTurn();
  expect(settle.mock.calls).toEqual([[outcome]]);
});
