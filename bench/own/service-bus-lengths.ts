// What calls to Service Bus cost as a queue grows tenfold, and what a message costs as its topic's correlation filters do.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage, encodeValue, typed } from "@amqp/codec10";
import { connect, headers } from "@nats-io/transport-node";
import rhea, { type Connection, type EventContext } from "rhea";
import { entityFile, tokenFor } from "../../e2e/protocols/servicebus/entity-file.ts";
import { cpuSeconds } from "../processes.ts";
import type { Finding, OwnRow } from "../row.ts";
import { startOurs, type Target } from "../targets.ts";

const MAX_LENGTH_RATIO = 1.5;
const MAX_FILTER_RATIO = 2;
/** Each call is repeated for this long: CPU time is counted in steps of 10 ms. */
const MEASURE_MS = 1_000;
/** Longer than the interval of the background sweeps. */
const QUIET_SECONDS = 6;
const SESSIONS = { RequiresSession: true };
const QUEUES = [
  { Name: "scheduled" },
  { Name: "deferred" },
  { Name: "sessions", Properties: SESSIONS },
  { Name: "waiting", Properties: SESSIONS },
];

type Costs = ReadonlyMap<string, number>;

export const SERVICE_BUS_LENGTHS: readonly OwnRow[] = [
  {
    name: "Service Bus growth: counts, peeks and sessions of a long queue",
    must: `CPU at most ${MAX_LENGTH_RATIO} times that of a tenth of the length`,
    measure: (_, { scale }) => compare(100_000 * scale, measureLength, MAX_LENGTH_RATIO),
  },
  {
    name: "Service Bus growth: correlation filters",
    must: `CPU at most ${MAX_FILTER_RATIO} times that of a tenth of the filters`,
    measure: () => compare(1_000, measureFilters, MAX_FILTER_RATIO),
  },
];

async function compare(size: number, measure: (size: number) => Promise<Costs>, most: number): Promise<Finding> {
  const [small, large] = [await measure(size / 10), await measure(size)];
  const rows = [...large].map(([name, ms]) => ({ name, ms, before: small.get(name) ?? 0 }));
  const lines = rows.map(
    ({ name, ms, before }) =>
      `${name}: ${before.toFixed(2)} ms at ${size / 10}, ${ms.toFixed(2)} ms at ${size}: ${(ms / before).toFixed(2)}`,
  );
  return { lines, met: rows.every(({ ms, before }) => ms <= before * most) };
}

async function measureLength(length: number): Promise<Costs> {
  const target = await startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(QUEUES) } });
  try {
    await fill(target.gateway.natsUrl, length);
    await untilIdle(target);
    const connection = logIn(target);
    const counts = (queue: string) => async (): Promise<unknown> =>
      await (
        await fetch(`http://127.0.0.1:${target.port}/${queue}`, {
          headers: { Authorization: tokenFor(target.port).token },
        })
      ).text();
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
    const costs = new Map<string, number>();
    for (const [name, call] of Object.entries(calls)) costs.set(name, await cost(target, call));
    connection.close();
    return costs;
  } finally {
    await target.stop();
  }
}

async function measureFilters(count: number): Promise<Costs> {
  const Subscriptions = Array.from({ length: count }, (_, id) => ({
    Name: `s${id}`,
    Rules: [
      { Name: "r", Properties: { FilterType: "Correlation", CorrelationFilter: { Properties: { id: `${id}` } } } },
    ],
  }));
  const target = await startOurs({
    env: { AMQP_SERVICEBUS_CONFIG: entityFile([], [{ Name: "topic", Subscriptions }]) },
  });
  try {
    const connection = logIn(target);
    const send = await sender(connection, "topic");
    const ms = await cost(target, () => send({ application_properties: { id: "7" } }));
    connection.close();
    return new Map([["a message", ms]]);
  } finally {
    await target.stop();
  }
}

/** CPU milliseconds of the gateway and NATS for one call, after a first one. */
async function cost(target: Target, call: () => Promise<unknown>): Promise<number> {
  await call();
  const pids = target.pids();
  const [before, end] = [cpuSeconds(pids), performance.now() + MEASURE_MS];
  let calls = 0;
  for (; performance.now() < end && calls < 500; calls++) await call();
  return ((cpuSeconds(pids) - before) * 1_000) / calls;
}

/** The gateway reads new messages once in the background, to learn when they are due or expire. */
async function untilIdle(target: Target): Promise<void> {
  const pids = target.pids();
  for (let quietSeconds = 0; quietSeconds < QUIET_SECONDS; ) {
    const before = cpuSeconds(pids);
    await sleep(1_000);
    quietSeconds = cpuSeconds(pids) - before < 0.1 ? quietSeconds + 1 : 0;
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
