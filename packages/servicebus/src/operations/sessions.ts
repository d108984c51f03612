// Sessions over $management: renewing the lock, the state that clients keep with a session, and the list of sessions.

import { arrayOf, typed } from "@amqp/codec10";
import { toNatsTime } from "@amqp/jetstream/util";
import { SESSION_LOST } from "../queue/locks.ts";
import type { Session } from "../queue/sessions.ts";
import type { Answer } from "./operation.ts";
import { type Arguments, BadArgument, type Entity, OK, type Operation } from "./operation.ts";

/** The time by which clients ask for all sessions that have messages: the end of the year 9999. */
const ALL_SESSIONS_TIME_MS = 253_402_300_800_000;

export const renewSessionLock: Operation = {
  right: "Listen",
  async run(body, entity) {
    const until = await heldSession(body, entity)?.renew();
    return until === undefined
      ? LOST
      : { ...OK, body: [["expiration", typed("timestamp", BigInt(toNatsTime(until)))]] };
  },
};

export const setSessionState: Operation = {
  right: "Listen",
  async run(body, entity) {
    const session = heldSession(body, entity);
    if (session === undefined) return LOST;
    const state = body.has("session-state") ? body.binary("session-state") : new Uint8Array(0);
    if (entity.enlist === undefined) return (await entity.sessions.setState(session, state, entity.signal)) ? OK : LOST;
    await entity.enlist([{ ...entity.sessions.toState(session.stateId, state), session }]);
    return OK;
  },
};

export const getSessionState: Operation = {
  right: "Listen",
  async run(body, entity) {
    const session = heldSession(body, entity);
    if (session === undefined) return LOST;
    return { ...OK, body: [["session-state", (await entity.sessions.state(session.stateId)) ?? null]] };
  },
};

export const getMessageSessions: Operation = {
  right: "Listen",
  async run(body, { sessions }) {
    const after = body.number("last-updated-time");
    const skip = body.number("skip", 0);
    const ids = await sessions.list(after >= ALL_SESSIONS_TIME_MS ? undefined : after);
    const page = ids.slice(skip, skip + body.number("top", 0));
    if (page.length === 0) return { status: 204, description: "there are no more sessions" };
    const spelled: string[] = [];
    for (const id of page) spelled.push(await sessions.spell(id));
    return {
      ...OK,
      body: [
        ["skip", skip + page.length],
        ["sessions-ids", arrayOf("string", spelled)],
      ],
    };
  },
};

export const LOST: Answer = {
  status: 410,
  description: "the lock on the session has expired or was lost; accept it again",
  condition: SESSION_LOST,
};

function heldSession(body: Arguments, entity: Entity): Session | undefined {
  const id = body.text("session-id");
  if (id === undefined) throw new BadArgument("session-id is missing");
  return entity.session(id);
}
