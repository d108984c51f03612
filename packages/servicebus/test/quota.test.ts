import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { QuotaError, requireRoom } from "../src/nats/quota.ts";

const SPEC = {
  label: "stream",
  protective: { max_age: 0 },
  required: {},
  defaults: {},
  name: "S",
  subject: "s",
  description: "",
  holds: "messages" as const,
  owner: undefined,
  replicas: undefined,
  maxBytes: undefined,
  remedy: "",
  identifying: [],
  requiredSize: {},
  maxConsumers: 0,
  tags: undefined,
  corrected: {},
};
const MESSAGE = { subject: "s", payload: new Uint8Array(1_000) };

it.for([
  [{}, { messages: 99 }, false, true],
  [{ max_age: 1 }, {}, true, false],
  [{ max_msgs: 10 }, { messages: 3 }, false, true],
  [{ max_msgs: 10 }, { messages: 4 }, false, false],
  [{ max_msgs: 10 }, { messages: 8 }, true, true],
  [{ max_msgs: 10 }, { messages: 9 }, true, false],
  [{ max_bytes: 10_000 }, { bytes: 2_398 }, false, true],
  [{ max_bytes: 10_000 }, { bytes: 2_399 }, false, false],
  [{ max_bytes: 10_000 }, { bytes: 7_398 }, true, true],
  [{ max_bytes: 10_000 }, { bytes: 7_399 }, true, false],
] as const)(
  "a stream with %j and %j, with its reserve (%s), takes two messages: %s",
  ([config, state, usesReserve, fits]) => {
    const present = { config: real({ max_age: 0, ...config }), state: { bytes: 0, messages: 0, ...state } };
    const check = () => requireRoom(fake(SPEC), fake(present), [MESSAGE, MESSAGE], { usesReserve });
    if (fits) expect(check).not.toThrow();
    else expect(check).toThrow(QuotaError);
  },
);
