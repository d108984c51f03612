// What calls to Service Bus cost as a queue grows tenfold, and what a message costs as its topic's correlation filters
// do.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage, encodeValue, typed } from "@amqp/codec10";
import { connect, headers } from "@nats-io/transport-node";
import rhea, { type Connection, type EventContext } from "rhea";
import { entityFile, tokenFor } from "../../e2e/harness/servicebus/entity-file.ts";
import { cpuSeconds } from "../processes.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs, type Target } from "../targets.ts";

const MAX_LENGTH_RATIO = 1.5;
const MAX_FILTER_RATIO = 2;
/** The two sizes take turns, so that other load on the machine affects both. */
const ROUNDS = 7;
/** In each round. CPU time is counted in steps of 10 ms, so the calls continue until they have used this much. */
const MEASURE_CPU_MS = 200;
const SESSIONS = { RequiresSession: true };
const QUEUES = [
  { Name: "scheduled" },
  { Name: "deferred" },
  { Name: "expiring" },
  { Name: "sessions", Properties: SESSIONS },
  { Name: "waiting", Properties: SESSIONS },
];

type Call = () => Promise<unknown>;

/** A running gateway with entities of one size. */
interface Prepared {
  readonly target: Target;
  readonly connection: Connection;
  readonly calls: Readonly<Record<string, Call>>;
}

export const SERVICE_BUS_LENGTHS: readonly OwnRow[] = [
  {
    name: "Service Bus growth: counts, peeks and sessions of a long queue",
    must: `CPU at most ${MAX_LENGTH_RATIO} times that of a tenth of the length`,
    measure: (_, { scale }) => compare(100_000 * scale, prepareLength, MAX_LENGTH_RATIO),
  },
  {
    name: "Service Bus growth: correlation filters",
    must: `CPU at most ${MAX_FILTER_RATIO} times that of a tenth of the filters`,
    measure: () => compare(1_000, prepareFilters, MAX_FILTER_RATIO),
  },
];

async function compare(size: number, prepare: (size: number) => Promise<Prepared>, most: number): Promise<Finding> {
  const [small, large] = [await prepare(size / 10), await prepare(size)];
  try {
    const lines: string[] = [];
    let met = true;
    for (const name of Object.keys(large.calls)) {
      const rounds: [number, number][] = [];
      while (rounds.length < ROUNDS) rounds.push([await cost(small, name), await cost(large, name)]);
      const [before, after] = [median(rounds.map(([ms]) => ms)), median(rounds.map(([, ms]) => ms))];
      const ratio = after / before;
      lines.push(
        `${name}: ${before.toFixed(2)} ms at ${size / 10}, ${after.toFixed(2)} ms at ${size}: ${ratio.toFixed(2)}`,
      );
      met &&= ratio <= most;
    }
    return { lines, met };
  } finally {
    for (const { connection, target } of [small, large]) {
      connection.close();
      await target.stop();
    }
  }
}

async function prepareLength(length: number): Promise<Prepared> {
  const target = await startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(QUEUES) } });
  await fill(target.gateway.natsUrl, length);
  const connection = logIn(target);
  const counts = (queue: string) => async (): Promise<unknown> =>
    await (
      await fetch(`http://127.0.0.1:${target.port}/${queue}`, {
        headers: { Authorization: tokenFor(target.port).token },
      })
    ).text();
  // The gateway reads new messages once in the background, to learn when they expire. This one is the last.
  await (await sender(connection, "expiring"))({ ttl: 1 });
  while (!`${await counts("expiring")()}`.includes("<MessageCount>0<")) await sleep(500);
  const peek = { "from-sequence-number": rhea.types.wrap_long(0), "message-count": rhea.types.wrap_int(10) };
  const page = {
    "last-updated-time": new Date(253_402_300_800_000),
    skip: rhea.types.wrap_int(0),
    top: rhea.types.wrap_int(100),
  };
  const sendWaiting = await sender(connection, "waiting");
  let next = 0;
  const calls = {
    "counts, scheduled": counts("scheduled"),
    "counts, deferred": counts("deferred"),
    "counts, sessions": counts("sessions"),
    "peek, scheduled": await operation(connection, "scheduled", "peek-message", peek),
    "peek, deferred": await operation(connection, "deferred", "peek-message", peek),
    "peek, sessions": await operation(connection, "sessions", "peek-message", peek),
    "a page of sessions": await operation(connection, "sessions", "get-message-sessions", page),
    "the next session": () => completeNextSession(connection, "sessions"),
    "the next session, among deferred ones": async () => {
      await sendWaiting({ group_id: `new-${next++}` });
      await completeNextSession(connection, "waiting");
    },
  };
  return { target, connection, calls };
}

async function prepareFilters(count: number): Promise<Prepared> {
  const Subscriptions = Array.from({ length: count }, (_, id) => ({
    Name: `s${id}`,
    Rules: [
      { Name: "r", Properties: { FilterType: "Correlation", CorrelationFilter: { Properties: { id: `${id}` } } } },
    ],
  }));
  const target = await startOurs({
    env: { AMQP_SERVICEBUS_CONFIG: entityFile([], [{ Name: "topic", Subscriptions }]) },
  });
  const connection = logIn(target);
  const send = await sender(connection, "topic");
  return { target, connection, calls: { "a message": () => send({ application_properties: { id: "7" } }) } };
}

/** CPU milliseconds of the gateway and NATS for one call, after a first one. */
async function cost({ target, calls }: Prepared, name: string): Promise<number> {
  const call = calls[name] as Call;
  await call();
  const pids = target.pids();
  const before = cpuSeconds(pids);
  for (let count = 1; ; count++) {
    await call();
    const usedMs = (cpuSeconds(pids) - before) * 1_000;
    if (usedMs >= MEASURE_CPU_MS) return usedMs / count;
  }
}

/** Writes the stream as the gateway does. Through clients, deferring so many messages would take minutes. */
async function fill(servers: string, length: number): Promise<void> {
  const nats = await connect({ servers });
  const body = Buffer.alloc(200);
  const schedule = headers();
  schedule.set("Nats-Schedule", "@at 2200-01-01T00:00:00Z");
  schedule.set("Nats-Schedule-Target", "amqp-sb.scheduled.m.active");
  const deferred = encodeValue([1, typed("map", []), 1, false]);
  // Nothing else writes, so the sequences are known without waiting for each answer.
  const confirm = async (): Promise<number> =>
    (await nats.request("amqp-sb.$probe", "", { timeout: 60_000 })).json<{ seq: number }>().seq;
  let last = await confirm();
  const store = (subject: string, payload: Uint8Array, options = {}): number => {
    nats.publish(`amqp-sb.${subject}`, payload, options);
    return ++last;
  };
  for (let id = 1; id <= length; id++) {
    const octets = encodeMessage({ properties: { messageId: `${id}`, groupId: `${id}` }, body });
    const session = `m.session._${Buffer.from(`${id}`).toString("base64url")}`;
    store(`scheduled.m.scheduled.${id}`, octets, { headers: schedule });
    store(`sessions.${session}`, octets);
    store(`deferred.r.${store("deferred.m.active", octets)}`, deferred);
    store(`waiting.r.${store(`waiting.${session}`, octets)}`, deferred);
    if ((id % 500 === 0 || id === length) && (await confirm()) !== ++last) throw new Error("a message was not stored");
  }
  await nats.close();
}

function logIn({ port }: Target): Connection {
  return rhea.connect({
    host: "127.0.0.1",
    port,
    username: "RootManageSharedAccessKey",
    password: "SAS_KEY_VALUE",
    reconnect: false,
  });
}

async function sender(connection: Connection, address: string): Promise<(fields: object) => Promise<unknown>> {
  const link = connection.open_sender(address);
  await once(link, "sendable");
  return (fields) => {
    link.send({ body: "x", ...fields });
    return once(link, "accepted");
  };
}

async function operation(
  connection: Connection,
  queue: string,
  name: string,
  body: object,
): Promise<() => Promise<void>> {
  const [address, reply_to] = [`${queue}/$management`, `${queue}-${name}`];
  const answers = connection.open_receiver({ source: address, target: reply_to });
  const send = await sender(connection, address);
  return async () => {
    const request = { body, reply_to, application_properties: { operation: `com.microsoft:${name}` } };
    const [[{ message }]] = (await Promise.all([once(answers, "message"), send(request)])) as [[EventContext], unknown];
    if (message?.application_properties?.statusCode !== 200) throw new Error(`${name} failed`);
  };
}

async function completeNextSession(connection: Connection, address: string): Promise<void> {
  const source = { address, filter: { "com.microsoft:session-filter": null } };
  const link = connection.open_receiver({ source, rcv_settle_mode: 1, credit_window: 1 });
  await once(link, "settled");
  link.close();
  await once(link, "receiver_close");
}
