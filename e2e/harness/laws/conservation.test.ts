import { expect, it } from "vitest";
import { type Copy, checkConservation, type Disturbance, type QueueLife } from "./conservation.ts";

const did = (...outcomes: Copy["deliveries"][number]["outcome"][]) => ({
  deliveries: outcomes.map((outcome) => ({ outcome, at: 500 })),
});
const KEPT = { endingAt: Number.POSITIVE_INFINITY };
const DROPPING = { ...KEPT, hasDeadLetterExchange: false };

const CASES: [string, Partial<Copy>[], Partial<QueueLife>, Disturbance["kind"][], RegExp?][] = [
  ["a ready message ends with its queue", [{}], {}, []],
  ["a surviving queue loses one", [{}], KEPT, ["gateway-kill"], /is lost/],
  ["an unconfirmed one is missing", [{ confirmedAt: undefined }], KEPT, []],
  ["an expired one is dropped", [{ lifetimeMs: 1 }], DROPPING, []],
  ["one is dropped before it expires", [{ lifetimeMs: 60_000 }], DROPPING, [], /is lost/],
  ["a limit drops the newest", [did("ack"), {}], { ...DROPPING, maxLength: 1 }, [], /is lost/],
  ["a rejected one arrives", [{ ...did("discard"), deadLetters: ["rejected"] }], {}, []],
  ["a rejected one vanishes", [did("discard")], {}, ["server-kill"], /rejected/],
  ["a rejection ends with its gateway", [did("discard")], {}, ["gateway-kill"]],
  ["an expired one vanishes", [{ lifetimeMs: 1 }], {}, ["gateway-kill"], /expired/],
  ["an expired one is behind the head", [{}, { lifetimeMs: 1 }], {}, []],
  ["a displaced one vanishes", [{}, {}], { maxLength: 1 }, [], /maxlen/],
  ["one over its delivery limit vanishes", [did("requeue")], { deliveryLimit: 0 }, [], /delivery_limit/],
  ["a dead letter has no cause", [{ deadLetters: ["rejected"] }], {}, ["nats-kill"], /without that cause/],
  ["one ends twice", [did("ack", "ack")], {}, [], /2 times/],
  ["one ends twice after a fault", [did("ack", "ack")], {}, ["nats-kill"]],
  ["a deletion gives up silently", [did("discard")], {}, ["storage-full"], /rejected/],
  ["a deletion gives up with a warning", [did("discard")], { hasWarned: true }, ["storage-full"]],
  ["a deletion gives up in an outage", [did("discard")], { hasWarned: true }, ["nats-kill"], /rejected/],
  ["an expiry gives up", [did("discard")], { hasWarned: true, isExpiring: true }, ["storage-full"], /rejected/],
];

it.for(CASES)("judges that %s", ([, copies, fields, kinds, violation]) => {
  const life: QueueLife = {
    ...{
      name: "q",
      gateway: 0,
      from: 0,
      endingAt: 1_000,
      until: 2_000,
      maxLength: undefined,
      deliveryLimit: undefined,
    },
    ...{ isExclusive: false, isExpiring: false, hasDeadLetterExchange: true, wasDisconnected: false, hasWarned: false },
    copies: copies.map((copy) => ({
      id: "m",
      confirmedAt: 1,
      lifetimeMs: undefined,
      ...did(),
      deadLetters: [],
      ...copy,
    })),
    ...fields,
  };
  const faults = kinds.map((kind) => ({ kind, target: 0, from: 600, until: 700 }));
  expect(checkConservation(life, faults)).toEqual(violation === undefined ? [] : [expect.stringMatching(violation)]);
});
