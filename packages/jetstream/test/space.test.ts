import { setTimeout as sleep } from "node:timers/promises";
import { fake, quietLog } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { StreamSpace } from "../src/stream/space.ts";

it("reads the usage again before it refuses a write, since another application may have freed storage", async () => {
  const limit = 32 * 1024 ** 2;
  let storage = limit;
  const requests = { account: async () => ({ storage, limits: { max_storage: limit }, tiers: undefined }) };
  const stream = {
    requests,
    info: async () => ({
      config: { num_replicas: 1, allow_msg_schedules: undefined, max_bytes: undefined },
      state: { bytes: 0, messages: 0, last_seq: 0, num_subjects: undefined },
      cluster: undefined,
    }),
    name: "",
  };
  const log = quietLog;
  const space = new StreamSpace(fake(stream), { log });
  const admit = async () => {
    for (; ; await space.read()) {
      const admission = space.admit(100, false);
      if (admission !== "wait") return admission;
    }
  };
  await space.read();
  expect(await admit()).toBe("full");
  storage = 0;
  await sleep(20);
  expect(await admit()).toBe("admitted");
  space.close();
});
