// The node $management of an entity: its operations, by their names.
import { CodecError, ErrorCondition, lookup, textOf } from "@amqp/codec10";
import type { Log } from "@amqp/core/ports";
import { Code, JetStreamError } from "@amqp/jetstream";
import type { NodeConnection } from "@amqp/protocols/shared";
import type { Authorizations } from "../auth/authorizations.ts";
import { inNamespace } from "../descriptions/addresses.ts";
import { allows, DISABLED, disabled, missing, type Node } from "../entities/entities.ts";
import type { EntityRecords } from "../entities/records.ts";
import { SubscriptionRules } from "../entities/subscription-rules.ts";
import { findOrRelay, toAction } from "../lock-requests.ts";
import type { LockRequest } from "../nats/announcements.ts";
import { QuotaError } from "../nats/quota.ts";
import type { Store } from "../nats/store.ts";
import { receiveBySequenceNumber } from "../operations/deferred.ts";
import { batchDeleteMessages } from "../operations/deletion.ts";
import { renewLock, updateDisposition } from "../operations/locks.ts";
import type { Answer } from "../operations/operation.ts";
import { ARGUMENT_ERROR, Arguments, BadArgument, type Entity, type Operation } from "../operations/operation.ts";
import { peekMessage } from "../operations/peek.ts";
import { addRule, enumerateRules, removeRule } from "../operations/rules.ts";
import { cancelScheduledMessage, scheduleMessage } from "../operations/schedule.ts";
import { getMessageSessions, getSessionState, renewSessionLock, setSessionState } from "../operations/sessions.ts";
import type { HeldMessage } from "../queue/held-message.ts";
import type { Session } from "../queue/sessions.ts";
import type { LockJobs } from "./jobs.ts";
import type { Request, RequestNode } from "./requests.ts";
import type { EntityTransactions } from "./transactions.ts";

const OPERATIONS: Readonly<Record<string, Operation | undefined>> = {
  "com.microsoft:renew-lock": renewLock,
  "com.microsoft:update-disposition": updateDisposition,
  "com.microsoft:peek-message": peekMessage,
  "com.microsoft:batch-delete-messages": batchDeleteMessages,
  "com.microsoft:schedule-message": scheduleMessage,
  "com.microsoft:cancel-scheduled-message": cancelScheduledMessage,
  "com.microsoft:receive-by-sequence-number": receiveBySequenceNumber,
  "com.microsoft:renew-session-lock": renewSessionLock,
  "com.microsoft:set-session-state": setSessionState,
  "com.microsoft:get-session-state": getSessionState,
  "com.microsoft:get-message-sessions": getMessageSessions,
  "com.microsoft:add-rule": addRule,
  "com.microsoft:remove-rule": removeRule,
  "com.microsoft:enumerate-rules": enumerateRules,
};

/** The operations that are administration, with their names in the audit log. */
const AUDITED: ReadonlyMap<Operation, readonly [action: string, part: string]> = new Map([
  [batchDeleteMessages, ["DELETE", "messages"]],
  [addRule, ["PUT", "rules/"]],
  [removeRule, ["DELETE", "rules/"]],
]);

const MAX_RECORDED_ERROR_LENGTH = 500;

export interface ManagementOptions {
  readonly log: Log;
  readonly path: string;
  readonly node: Node;
  readonly store: Store;
  readonly records: EntityRecords;
  readonly authorizations: Authorizations;
  readonly transactions: EntityTransactions;
  readonly connection: NodeConnection;
  readonly jobs: LockJobs;
}

export function openManagement(options: ManagementOptions): RequestNode {
  return {
    path: `${options.path}/$management`,
    names: { status: "statusCode", description: "statusDescription", condition: "errorCondition" },
    answer: async (request) => {
      const answering = runOrFail(request, options);
      for (const { queue } of sessionsOf(request, options)) void queue.settlement.during(answering);
      const answer = await answering;
      const { status: code, condition: name = "servicebus-error", description } = answer;
      if (code >= 400 && code !== 503)
        options.connection.recordError({
          name,
          code,
          object: { kind: "entity", name: options.path },
          text: `${options.path}: ${description}`.slice(0, MAX_RECORDED_ERROR_LENGTH),
        });
      return answer;
    },
  };
}

/** The client's sessions that a request keeps busy: the one that it names, or all. A sender's request keeps none. */
function sessionsOf({ operation, body }: Request, { node, connection }: ManagementOptions): readonly Session[] {
  if (OPERATIONS[operation] === scheduleMessage || OPERATIONS[operation] === cancelScheduledMessage) return [];
  const held = node.sessions?.heldBy(connection) ?? [];
  const isMap = typeof body === "object" && body !== null && "type" in body && body.type === "map";
  const named = isMap ? textOf(lookup(body.value, "session-id"))?.toLowerCase() : undefined;
  return named === undefined ? held : held.filter(({ id }) => id.toLowerCase() === named);
}

async function runOrFail(request: Request, options: ManagementOptions): Promise<Answer> {
  try {
    const running = run(request, options);
    const operation = OPERATIONS[request.operation];
    // A renewal adopts the lock if no gateway holds it.
    const mayLock = operation === receiveBySequenceNumber || operation === renewLock;
    return await (mayLock ? options.jobs.during(running) : running);
  } catch (error) {
    if (options.connection.signal?.aborted === true)
      return { status: 503, description: "the connection has ended", condition: ErrorCondition.INTERNAL_ERROR };
    if (error instanceof BadArgument || error instanceof CodecError) {
      return {
        status: 400,
        description: error.message,
        condition: error instanceof BadArgument ? error.condition : ARGUMENT_ERROR,
      };
    }
    if (error instanceof QuotaError) {
      return { status: 403, description: error.message, condition: ErrorCondition.RESOURCE_LIMIT_EXCEEDED };
    }
    if (error instanceof JetStreamError && error.code === Code.tooLarge) {
      const description = `it is too large to be stored: ${error.message}`;
      return { status: 400, description, condition: ErrorCondition.MESSAGE_SIZE_EXCEEDED };
    }
    return { status: 500, description: options.connection.broke(error).text, condition: "amqp:internal-error" };
  }
}

async function run({ operation: name, body, transaction }: Request, options: ManagementOptions): Promise<Answer> {
  const { path, node, store, records, authorizations, transactions, connection, jobs } = options;
  const operation = Object.hasOwn(OPERATIONS, name) ? OPERATIONS[name] : undefined;
  if (operation === undefined) {
    const known = Object.keys(OPERATIONS).join(", ");
    return {
      status: 501,
      description: `'${name}' is not implemented; the supported operations are: ${known}`,
      condition: "amqp:not-implemented",
    };
  }
  const { signal } = connection;
  if (operation.moves !== undefined || operation === enumerateRules) await store.catchUp();
  if (records.get(inNamespace(authorizations.namespace ?? "", path).replace(/\/\$.*$/s, "")) === undefined)
    return { status: 404, description: missing(path), condition: ErrorCondition.NOT_FOUND };
  const refused = authorizations.check(path, operation.right);
  if (refused !== undefined) return { status: 401, description: refused, condition: "amqp:unauthorized-access" };
  const { status } = node.settings.options;
  if (operation.moves !== undefined && !allows(status, operation.moves)) {
    return { status: 403, description: disabled(path, status), condition: DISABLED };
  }
  if (transaction !== undefined && operation.isFinal === true) {
    const description = `'${name}' cannot be undone: call it outside of the transaction`;
    return { status: 501, description, condition: "amqp:not-implemented" };
  }
  node.links.touch();
  const { target, subscription } = node;
  const held = node.sessions?.heldBy(connection) ?? [];
  const find = (
    token: Uint8Array,
    action: Pick<LockRequest, "action" | "outcome">,
  ): HeldMessage | Promise<HeldMessage | boolean> =>
    held.map(({ queue }) => queue.find(token)).find((message) => message !== undefined) ??
    findOrRelay(store, node, {
      path: inNamespace(authorizations.namespace ?? "", path),
      token: Buffer.from(token).toString("hex"),
      ...action,
    });
  const entity: Entity = {
    signal,
    store,
    target,
    isTopic: node.queue === undefined,
    enlist:
      transaction &&
      (async (writes) => {
        const error = transactions.enlist(transaction, writes, store);
        if (error !== undefined) throw new BadArgument(error.description ?? error.condition, error.condition);
        await transactions.requireRoom(transaction, writes, store);
      }),
    rules: subscription === undefined ? undefined : new SubscriptionRules(records, subscription, store.tier, signal),
    session: (id) =>
      entity.sessions.heldBy(connection).find((session) => session.id.toLowerCase() === id.toLowerCase()),
    hasLostSession: (id) =>
      node.sessions !== undefined &&
      !held.some((session) => session.isLocked && (id ?? session.id).toLowerCase() === session.id.toLowerCase()),
    receivedFrom: (id) => {
      if (id !== undefined) return entity.session(id)?.queue;
      if (node.sessions !== undefined) throw new BadArgument(`'${path}' requires sessions: accept one`);
      return entity.queue;
    },
    holderOf: ({ subject }) =>
      node.sessions === undefined ? node.queue : held.find(({ queue }) => queue.subjects.includes(subject))?.queue,
    locked: (held) => jobs.add(held),
    renew: async (token) => {
      const until = performance.now() + entity.queue.options.lockDuration;
      const held = await find(token, { action: "renew" });
      if (typeof held === "boolean") return held ? until : undefined;
      jobs.add(held);
      return await held.queue.settlement.renew(held);
    },
    settle: async (token, outcome) => {
      // A commit needs its locks on this gateway.
      const held = await find(token, transaction === undefined ? toAction(outcome) : { action: "hand-over" });
      if (typeof held === "boolean") return held;
      jobs.add(held);
      if (transaction === undefined) return await held.queue.settlement.settle(held, outcome);
      const refused = transactions.refusalOf(transaction, held);
      if (refused !== undefined) throw new BadArgument(refused.description, refused.condition);
      const error = transactions.end(held, { ...transaction, outcome }, "complete", () => undefined);
      if (error !== undefined) throw new BadArgument(error.description ?? error.condition);
      return true;
    },
    get sessions() {
      if (node.sessions === undefined) throw new BadArgument(`'${path}' has no sessions`);
      return node.sessions;
    },
    get queue() {
      if (node.queue === undefined) throw new BadArgument("a topic keeps no messages: ask its subscriptions");
      return node.queue;
    },
  };
  const args = new Arguments(body);
  const [audit, part] = AUDITED.get(operation) ?? [];
  if (audit === undefined) return await operation.run(args, entity);
  const actor = { user: authorizations.holderOf(path, operation.right), peer: connection.remote };
  const object = `servicebus/${path}/${part}${args.text("rule-name") ?? ""}`;
  const answer = await operation.run(args, entity);
  options.log.info({ ...actor, audit, object, status: answer.status }, "audit");
  return answer;
}
