import { fake, quietLog, real } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { Code, JetStreamError, type JetStreamFailure } from "../../src/api/errors.ts";
import type { Requests } from "../../src/api/requests.ts";
import { replaceShrunkLeader } from "../../src/stream/shrunk-leader.ts";

const INFO = {
  config: { name: "AMQP" },
  state: { last_seq: 5 },
  ts: "2027-01-01T01:00:00Z",
  cluster: { leader: "n1", leader_since: "2027-01-01T00:00:00Z", replicas: [{ name: "n2", active: 1 }] },
};

/** Replaces the leader n1, whose step-down fails in that way. */
async function replace(failure: JetStreamFailure) {
  const writes: string[] = [];
  const errors: string[] = [];
  const requests = fake<Requests>({
    read: async (verb) => real(verb.startsWith("STREAM.INFO") ? INFO : { total: 1, consumers: ["work"] }),
    write: async (verb) => {
      writes.push(verb);
      if (verb.startsWith("STREAM.")) throw new JetStreamError("the step-down failed", failure);
    },
  });
  const log = { ...quietLog, error: (_: object, text: string) => errors.push(text) };
  await replaceShrunkLeader(requests, "AMQP", { sequence: 6, at: performance.now() }, log);
  return { writes, errors };
}

it("reports the server and moves the consumers if the step-down has no answer in time", async () => {
  expect(await replace({ code: 0, timeout: true })).toEqual({
    writes: ["STREAM.LEADER.STEPDOWN.AMQP", "CONSUMER.LEADER.STEPDOWN.AMQP.work"],
    errors: [expect.stringContaining("n1 has failed to write its copy of the stream AMQP")],
  });
});

it("fails if the step-down is refused", async () => {
  await expect(replace({ code: Code.forbidden, timeout: false })).rejects.toThrow("the step-down failed");
});
