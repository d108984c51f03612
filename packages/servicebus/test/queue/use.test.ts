import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import type { HeldMessage } from "../../src/queue/held-message.ts";
import { Use } from "../../src/queue/use.ts";

it("a client's work in other sessions does not hide its hung session", () => {
  const session = (active: string) => ({ active, isSession: true });
  const [hung, working] = [session("a"), session("b")];
  const held = (queue: object, sequence: number) =>
    fake<HeldMessage>({ queue, sequence, holder: { peer: "app", since: 0 } });
  const use = new Use();
  for (const message of [held(hung, 1), held(working, 3)])
    use.receivers.add({ peer: "app", locks: { all: [message] } });
  use.countSettlement(held(working, 2));
  expect(use.report("q")?.holders).toMatchObject([
    { peer: "app", session: "a", finished: 0, passed: 0 },
    { peer: "app", session: "b", finished: 1, passed: 0 },
  ]);
});
