import { startNats } from "@amqp/harness/nats/server.ts";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished, vi } from "vitest";
import { hasSpareSubscriptions } from "../../src/connection/subscription-limit.ts";

it("repeats a probe only for more subscriptions than the last one proved", async () => {
  const server = await startNats({ conf: "max_subscriptions: 6" });
  const client = await connect({ port: server.port });
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(async () => {
    clock.mockRestore();
    await client.close();
    await server.stop();
  });
  const subscribe = vi.spyOn(client, "subscribe");
  expect([await hasSpareSubscriptions(client, 4), await hasSpareSubscriptions(client, 4)]).toEqual([true, true]);
  expect(subscribe).toHaveBeenCalledTimes(4);
  const answers: boolean[] = [];
  for (const subject of ["a", "b", "c", "d"]) {
    client.subscribe(subject);
    answers.push(await hasSpareSubscriptions(client, 4));
  }
  expect(answers).toEqual([true, true, false, false]);
});
