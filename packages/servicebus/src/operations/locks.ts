// Locks over $management: renewing them, and settling messages whose link is gone or which were deferred.

import { ACCEPTED, arrayOf, fields, type Outcome } from "@amqp/codec10";
import { toNatsTime } from "@amqp/jetstream/util";
import { LOCK_LOST, LOCK_LOST_TEXT } from "../queue/locks.ts";
import type { Answer } from "./operation.ts";
import { type Arguments, BadArgument, OK, type Operation } from "./operation.ts";
import { LOST as SESSION_LOST } from "./sessions.ts";

const LOST: Answer = {
  status: 410,
  description: LOCK_LOST_TEXT,
  condition: LOCK_LOST,
};

export const renewLock: Operation = {
  right: "Listen",
  async run(body, entity) {
    const expirations: bigint[] = [];
    for (const token of body.tokens("lock-tokens")) {
      const until = await entity.renew(token);
      if (until === undefined) return LOST;
      expirations.push(BigInt(toNatsTime(until)));
    }
    return { ...OK, body: [["expirations", arrayOf("timestamp", expirations)]] };
  },
};

export const updateDisposition: Operation = {
  right: "Listen",
  async run(body, entity) {
    const outcome = outcomeOf(body);
    if (outcome.type === "rejected" && entity.queue.deadLetters === undefined) {
      throw new BadArgument("a dead letter cannot be dead-lettered again");
    }
    for (const token of body.tokens("lock-tokens")) {
      if (!(await entity.settle(token, outcome)))
        return entity.hasLostSession(body.text("session-id")) ? SESSION_LOST : LOST;
    }
    return OK;
  },
};

/** The AMQP outcome that corresponds to a request's disposition-status. */
function outcomeOf(body: Arguments): Outcome {
  const status = body.text("disposition-status");
  const changed = body.map("properties-to-modify");
  const modified = { type: "modified", deliveryFailed: undefined, messageAnnotations: changed } as const;
  switch (status) {
    case "completed":
      return ACCEPTED;
    case "abandoned":
      return { ...modified, undeliverableHere: false };
    case "defered": // so it is written by Microsoft's clients
    case "deferred":
      return { ...modified, undeliverableHere: true };
    case "suspended": {
      const DeadLetterReason = body.text("deadletter-reason");
      const DeadLetterErrorDescription = body.text("deadletter-description");
      const info = [...changed, ...fields({ DeadLetterReason, DeadLetterErrorDescription })];
      const condition = "com.microsoft:dead-letter";
      return { type: "rejected", error: { type: "error", condition, description: undefined, info } };
    }
    default:
      throw new BadArgument(`disposition-status is '${status}': use completed, abandoned, defered or suspended`);
  }
}
