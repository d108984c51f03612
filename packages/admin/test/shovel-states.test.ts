import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { SHOVEL_TOPIC, shovelStates } from "../src/shovels/store.ts";

it("a call that no gateway reports says that an older gateway cannot run it", async () => {
  const reading = vi.spyOn(SHOVEL_TOPIC, "read").mockResolvedValue(undefined);
  onTestFinished(() => reading.mockRestore());
  const destination = { "dest-uri": "amqp://", "dest-queue": "rpc" };
  const call = real({ "src-protocol": "nats", "src-subject": "calc.double", ...destination });
  const plain = real({ "src-uri": "amqp://", "src-queue": "jobs", ...destination });
  const parameters = [
    { component: "nats-shovel", vhost: "/", name: "call", value: call },
    { component: "shovel", vhost: "/", name: "plain", value: plain },
  ];
  expect(await shovelStates(fake({ settings: { parameters }, inspector: {} }))).toMatchObject([
    { name: "call", state: "starting", reason: expect.stringContaining("upgrade all gateways") },
    { name: "plain", state: "starting", reason: undefined },
  ]);
});
