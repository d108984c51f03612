import { type Refusal, refuse, refuseAccess, refuseTopic } from "@amqp/core/ports";
import { readUser } from "@amqp/protocols";
import { expect, it } from "vitest";

import { mayReadError, quoteOf } from "../src/health/refused-keys.ts";

const PRINCIPAL = { user: "app", vhost: "/" };
const WRITE = { right: "write", kind: "exchange", name: "events" } as const;
const TOPIC = refuseTopic("write", "events", "patient.4711", PRINCIPAL);
const STRANGER = { ...readUser("stranger", { password: "secret" }), permissions: [] };
const READER = { ...STRANGER, permissions: "all" as const };
const withoutKey = ({ name }: Refusal): Pick<Refusal, "name"> => ({ name });

it.for([
  ["a key", TOPIC, false, true],
  ["a subject that NATS has denied", refuseAccess(WRITE, PRINCIPAL, "amqp.events.patient.4711"), false, true],
  ["no key", refuseAccess(WRITE, PRINCIPAL), true, true],
  ["a key, in a report without the key", withoutKey(TOPIC), false, false],
  ["only a queue, in a report without the key", withoutKey(refuse("no-queue")), true, true],
] as const)("who may read an error that quotes %s", ([, refusal, mayStranger, mayReader]) => {
  const quote = quoteOf(JSON.parse(JSON.stringify(refusal)));
  const answers = [STRANGER, READER, undefined].map((user) => mayReadError(quote, "/", user));
  expect(answers).toEqual([mayStranger, mayReader, true]);
});
