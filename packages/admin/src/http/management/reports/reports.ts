/**
 * The reports of the management API, with RabbitMQ's field names. Without a
 * named virtual host, a report covers all that the user may use.
 */

import { unescape as unescapeQuery } from "node:querystring";
import type { QueueReport } from "@amqp/broker";
import { overruledSettings } from "@amqp/core";
import {
  type ChannelReport,
  type ConnectionReport,
  type ConsumerReport,
  type GatewayReport,
  textIn,
} from "@amqp/core/ports";
import { natsNow } from "@amqp/jetstream/util";
import { type Management, queuePolicy, RABBITMQ_VERSION } from "@amqp/protocols";
import { listedBindings } from "../../../definitions/bindings.ts";
import { fromMetadata } from "../../../definitions/settings.ts";
import { toClient } from "../../../health/clients.ts";
import type { NamedFile } from "../../../input/named-file.ts";
import { hasFlag } from "../../../vhosts/flags.ts";
import { toByteFields } from "../../../vhosts/queue-bytes.ts";
import type { FreeStorage } from "../../free-storage.ts";
import { notFound } from "../answer.ts";
import type { Costly } from "../lists.ts";
import type * as shown from "../responses.ts";
import type { Session } from "../sessions.ts";
import type { QueueHistory } from "./history.ts";
import { ERLANG_NODE, ERLANG_OVERVIEW, ERLANG_PROCESS, ERLANG_QUEUE } from "./neutral.ts";
import { nodeNamesOf, nodesOf, ownNode, resourcesOf, type VhostNodes } from "./nodes.ts";
import type { Rates } from "./rates.ts";
import type { Sampler } from "./sampler.ts";
import { exchangeToStats, flowToStats, sumStats, toStats } from "./totals.ts";

export type Item = Record<string, unknown>;

type Listed<T> = Promise<readonly (Item & T)[]>;
type QueueItem = Awaited<ReturnType<Management["queues"]>>["items"][number];

/** Paths name the default exchange `amq.default`. */
export const exchangeNamed = (name: string): string => (name === "amq.default" ? "" : name);

/** The virtual hosts that are meant, opened. One whose stream is unavailable must not hide the others: `listVhosts` shows it. */
async function opened(session: Session, vhost: string | undefined): Promise<(readonly [string, Management])[]> {
  const names = vhost === undefined ? await session.virtualHosts() : [vhost];
  const results = await Promise.allSettled(names.map(async (name) => [name, await session.manage(name)] as const));
  const open = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  if (open.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  return open;
}

export async function ofEach<T>(
  session: Session,
  vhost: string | undefined,
  list: (management: Management, vhost: string) => Promise<readonly T[]> | readonly T[],
): Promise<readonly T[]> {
  const all = await opened(session, vhost);
  const lists = all.map(async ([name, management]) =>
    vhost === undefined
      ? await unlessDeleted(session, name, () => list(management, name))
      : await list(management, name),
  );
  return (await Promise.all(lists)).flat();
}

/** One virtual host's part of a list. It is empty if the read fails because the virtual host was deleted meanwhile. */
export async function unlessDeleted<T>(
  session: Session,
  vhost: string,
  read: () => Promise<readonly T[]> | readonly T[],
): Promise<readonly T[]> {
  try {
    return await read();
  } catch (error) {
    if ((await session.virtualHosts()).includes(vhost)) throw error;
    return [];
  }
}

// --- queues ---

/** An unknown count is NaN, and so is every total that includes it. JSON has `null` for both. */
const ALLOW_UNCOUNTED = { allowUncounted: true } as const;

export function listQueues(
  session: Session,
  sampler: Sampler,
  vhost?: string,
  query?: URLSearchParams,
): Listed<shown.Queue> {
  return ofEach(session, vhost, async (management, name) => {
    // Scripts expect rabbitmqctl to show the effect of their last step.
    const options = { ...ALLOW_UNCOUNTED, isFresh: session.isOperator };
    const [{ items }, nodes] = await Promise.all([management.queues(options), nodesOf(session, name)]);
    const history = await sampler.of(session, name);
    history.recordAll(items);
    const sizes = query?.get("disable_stats") === "true" ? undefined : await management.inspector.sizes?.(items);
    return items.map((queue) => ({
      ...toQueue(queue, name, history, nodes),
      ...history.depth(queue.name, query),
      ...toByteFields(sizes?.get(queue.name)),
    }));
  });
}

export async function showQueue(
  session: Session,
  sampler: Sampler,
  vhost: string,
  name: string,
  query?: URLSearchParams,
): Promise<Item & shown.QueueDetails> {
  const management = await session.manage(vhost);
  const queue = await management.queue(name);
  if (queue === undefined) throw missing(management, "queue", name, vhost);
  const history = await sampler.of(session, vhost);
  history.record(queue);
  const consumers = (await listConsumers(session, vhost)).filter((each) => each.queue.name === name);
  return {
    ...toQueue(queue, vhost, history, await nodesOf(session, vhost)),
    ...history.depth(name, query),
    ...toByteFields((await management.inspector.sizes?.([queue]))?.get(name)),
    holders: queue.unacked === 0 ? [] : await listHolders(session, management, vhost, name),
    head_message_timestamp: toSeconds(queue.oldest),
    consumer_details: consumers,
    exclusive_consumer_tag: consumers.find(({ exclusive }) => exclusive)?.consumer_tag ?? null,
    single_active_consumer_tag:
      consumers.find((each) => each.activity_status === "single_active")?.consumer_tag ?? null,
    ...ERLANG_PROCESS,
  };
}

/** Those of the connections that the user may see. Routing keys need the right to read the queue. */
async function listHolders(
  session: Session,
  management: Management,
  vhost: string,
  queue: string,
): Promise<readonly shown.Holder[]> {
  const [connected, held] = await Promise.all([
    connectedTo(session, management, vhost),
    management.inspector.held?.(queue),
  ]);
  const byId = new Map(connected.connections.map((connection) => [connection.id, connection]));
  const mayRead = held?.items[0] !== undefined && (await management.mayRead(queue));
  const holders = (held?.items ?? []).flatMap(
    ({ connection: id = "", channel = 0, tag = null, count, bytes, oldest }) => {
      const connection = byId.get(id);
      if (connection === undefined) return [];
      return {
        ...{ client: toClient(connection).name, connection_name: connectionName(connection, connected), channel },
        ...{ consumer_tag: tag, messages: count, message_bytes: bytes, held_ms: oldest[0]?.heldMs ?? 0 },
        oldest: oldest.map(({ sequence, routingKey, bytes, heldMs }) => ({
          sequence,
          routing_key: mayRead ? routingKey : undefined,
          payload_bytes: bytes,
          held_ms: heldMs,
        })),
      };
    },
  );
  return holders.sort((one, other) => other.held_ms - one.held_ms);
}

function toSeconds(time: number | undefined): number | null {
  return time === undefined ? null : Math.floor(time / 1000);
}

/** RabbitMQ shows a void value as this word. */
function shownArguments(args: Readonly<Item>): Item {
  return Object.fromEntries(Object.entries(args).map(([name, value]) => [name, value ?? "undefined"]));
}

/** RabbitMQ's clients compare the reason with its own. */
function missing({ settings }: Management, kind: string, name: string, vhost: string): Error {
  return notFound(settings === undefined ? `there is no ${kind} ${JSON.stringify(name)} in ${vhost}` : undefined);
}

function toQueue(queue: QueueItem, vhost: string, history: QueueHistory, nodes: VhostNodes): Item & shown.Queue {
  const { name, durable, exclusive, autoDelete, type, ready, unacked, consumers, owner } = queue;
  const overruled =
    queue.applied === undefined ? [] : overruledSettings(type, queue.arguments, queue.applied.definition);
  const members = [...new Set(nodes.byId.values())];
  return {
    name,
    vhost,
    type,
    durable,
    auto_delete: autoDelete,
    exclusive,
    arguments: { "x-queue-type": type, ...shownArguments(queue.arguments) },
    state: "running",
    ...ERLANG_QUEUE,
    node: nodes.leader,
    owner_gateway: nodes.byId.get(queue.gateway) ?? null,
    messages: ready + unacked,
    messages_ready: ready,
    messages_unacknowledged: unacked,
    consumers,
    message_stats: history.stats(name),
    returns: queue.counters?.returns,
    discards: queue.counters?.discards,
    dead_lettered: queue.counters?.deadLettered,
    policy: queue.applied?.policy ?? null,
    operator_policy: queue.applied?.operatorPolicy ?? null,
    effective_policy_definition: queue.applied?.definition ?? queuePolicy(queue),
    ...(overruled.length > 0 && { overruled_settings: overruled }),
    ...(type === "quorum" && {
      delivery_limit: queue.policy?.deliveryLimit ?? "unlimited",
      leader: nodes.leader,
      members,
      online: members,
    }),
    ...(owner === undefined ? {} : { owner_pid_details: { name: owner } }),
  };
}

/** Message ages are looked up for at most this many queues: the longest ones. */
const MAX_AGE_LOOKUPS = 500;

/** When the oldest message was stored, and as `message_age` how long ago, both in seconds. An empty queue has no age. */
export function agesOf(session: Session, query: URLSearchParams): Costly {
  const add: Costly["add"] = async (queues, fields) => {
    const longest = queues
      .filter(({ messages }) => Number(messages) > 0)
      .sort((a, b) => Number(b.messages) - Number(a.messages))
      .slice(0, MAX_AGE_LOOKUPS);
    const now = natsNow();
    const times = new Map<Item, number>();
    const ofVhost = async (vhost: string): Promise<readonly Item[]> => {
      const own = longest.filter((queue) => queue.vhost === vhost);
      const { inspector } = await session.manage(vhost);
      const oldest = await inspector.oldest(own.map(({ name }) => String(name)));
      for (const queue of own) {
        const time = oldest.get(String(queue.name));
        if (time !== undefined) times.set(queue, time);
      }
      return own;
    };
    const vhosts = [...new Set(longest.map(({ vhost }) => String(vhost)))];
    await Promise.all(vhosts.map((vhost) => unlessDeleted(session, vhost, () => ofVhost(vhost))));
    return queues.map((queue) => {
      const time = times.get(queue);
      const age = time !== undefined && fields.includes("message_age") && Math.max(0, Math.round((now - time) / 1000));
      return { ...queue, head_message_timestamp: toSeconds(time), ...(age !== false && { message_age: age }) };
    });
  };
  const defaults = query.get("disable_stats") === "true" ? [] : ["head_message_timestamp"];
  return { fields: ["message_age", "head_message_timestamp"], defaults, add };
}

// --- exchanges and bindings ---

export function listExchanges(session: Session, vhost?: string): Listed<shown.Exchange> {
  return ofEach(session, vhost, async (management, name) => {
    const publishes = Map.groupBy((await management.inspector.publishes?.())?.items ?? [], ({ exchange }) => exchange);
    const kind = {
      kind: "direct",
      durable: true,
      autoDelete: false,
      internal: false,
      arguments: {},
      applied: undefined,
      alternate: undefined,
    };
    return [{ name: "", ...kind }, ...management.exchanges()].map((exchange) => ({
      name: exchange.name,
      vhost: name,
      type: exchange.kind,
      durable: exchange.durable,
      auto_delete: exchange.autoDelete,
      internal: exchange.internal,
      arguments: shownArguments(exchange.arguments),
      policy: exchange.applied?.policy ?? null,
      alternate_exchange: exchange.alternate,
      ...(publishes.has(exchange.name) && { message_stats: exchangeToStats(publishes.get(exchange.name) ?? []) }),
    }));
  });
}

/** Counting reads the messages. */
const MAX_COUNTED_DELAYED = 10_000;

export async function showExchange(session: Session, vhost: string, name: string): Promise<Item> {
  const found = (await listExchanges(session, vhost)).find((exchange) => exchange.name === exchangeNamed(name));
  if (found === undefined) throw missing(await session.manage(vhost), "exchange", name, vhost);
  if (found.type !== "x-delayed-message") return found;
  // As in RabbitMQ, the count needs no right to read the exchange.
  const management = await (session.record === undefined ? session : session.unrestricted).manage(vhost);
  const delayed = await management.readDelayed({ kind: "exchange", name, limit: MAX_COUNTED_DELAYED });
  if (!("count" in delayed)) return found;
  const { count, scanned, total, isComplete } = delayed;
  const estimate = total === undefined ? count : Math.round((count / scanned) * total);
  return { ...found, messages_delayed: estimate, messages_delayed_complete: isComplete };
}

export interface BindingFilter {
  readonly exchange?: string;
  readonly queue?: string;
  /** A destination exchange. */
  readonly destination?: string;
}

export function bindingsBetween(management: Management, filter: BindingFilter): ReturnType<typeof listedBindings> {
  const { exchange, queue, destination: to } = filter;
  return listedBindings(management, queue)
    .filter(({ source }) => exchange === undefined || source === exchangeNamed(exchange))
    .filter((each) => to === undefined || (each.destination_type === "exchange" && each.destination === to));
}

export function listBindings(filter: BindingFilter & { session: Session; vhost?: string }): Listed<shown.Binding> {
  const { session, vhost, exchange, queue, destination } = filter;
  return ofEach(session, vhost, async (management, name) => {
    // Each queue is bound to the default exchange by its name.
    const isWithDefault = destination === undefined && exchangeNamed(exchange ?? "") === "";
    const names = isWithDefault ? (queue === undefined ? await queueNames(management) : [queue]) : [];
    const implicit = names.map((each) => ({
      source: "",
      destination: each,
      destination_type: "queue",
      routing_key: each,
      arguments: {},
    }));
    return [...implicit, ...bindingsBetween(management, filter)].map(({ source, ...binding }) => ({
      source,
      vhost: name,
      ...binding,
      arguments: shownArguments(binding.arguments),
      properties_key: propertiesKey(binding.routing_key, binding.arguments),
    }));
  });
}

async function queueNames(management: Management): Promise<readonly string[]> {
  return (await management.queues(ALLOW_UNCOUNTED)).items.map(({ name }) => name);
}

/** Identifies a binding between an exchange and a queue: its key, and its arguments if it has any. */
export function propertiesKey(key: string, args: object): string {
  const isPlain = Object.keys(args).length === 0;
  const escaped = encodeURIComponent(key)
    .replace(/[~*!'()]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll("%20", "+");
  if (isPlain) return escaped === "" ? "~" : escaped;
  return `${escaped}~${Buffer.from(JSON.stringify(args, sortKeys)).toString("base64url")}`;
}

/** A key of a request as {@link propertiesKey} spells it. Tools send the routing key itself, or escape it otherwise. */
export function toListedKey(given: string): string {
  const [key = "", ...digest] = given.split("~");
  return [key && propertiesKey(unescapeQuery(key.replaceAll("+", " ")), {}), ...digest].join("~");
}

/** Stored arguments are sorted, so the key must not depend on the order in a request. */
function sortKeys(_: string, value: unknown): unknown {
  // As stored arguments are reported.
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
}

// --- connections, channels, consumers ---

interface Connected {
  readonly management: Management;
  readonly vhost: string;
  readonly connections: readonly ConnectionReport[];
  /** Gateway → the name of its node. */
  readonly nodes: ReadonlyMap<string, string>;
}

async function connectedTo(session: Session, management: Management, vhost: string): Promise<Connected> {
  const { inspector } = management;
  const [connections, gateways] = await Promise.all([inspector.connections(), inspector.gateways()]);
  const nodeName = await nodeNamesOf(session, gateways.items, vhost);
  const nodes = new Map(gateways.items.map((gateway) => [gateway.id, nodeName(gateway)]));
  return { management, vhost, connections: connections.items.filter(({ user }) => session.maySee(user)), nodes };
}

function connectionName({ peer, gateway }: Pick<ConnectionReport, "gateway" | "peer">, { nodes }: Connected): string {
  return `${peer} -> ${nodes.get(gateway) ?? gateway}`;
}

function peerOf({ peer }: Pick<ConnectionReport, "peer">): Item {
  const colon = peer.lastIndexOf(":");
  return { peer_host: peer.slice(0, colon), peer_port: Number(peer.slice(colon + 1)) };
}

function givenNameOf({
  clientProperties: { connection_name: name },
}: Pick<ConnectionReport, "clientProperties">): Item {
  return typeof name === "string" ? { user_provided_name: name } : {};
}

function localOf({ local }: ConnectionReport): Item {
  const [, host, port] = /^(.*):(\d+)$/.exec(local ?? "") ?? [];
  return host === undefined ? {} : { host, port: Number(port) };
}

/** As in RabbitMQ, a connection that has not published is `blocking`: its first publish would be blocked. */
function stateOf({ blockedReason, hasWaitingPublish, traffic }: ConnectionReport): shown.Connection["state"] {
  if (hasWaitingPublish === true) return "blocked";
  if (blockedReason === undefined) return "running";
  return traffic.publishers + traffic.received > 0 ? "blocked" : "blocking";
}

export function listConnections(session: Session, vhost?: string): Listed<shown.Connection> {
  return ofEach(session, vhost, async (management, name) => {
    const connected = await connectedTo(session, management, name);
    return connected.connections.map((connection) => {
      const { user, protocol, clientProperties, frameMax, channelMax, heartbeat, channels, unacked } = connection;
      return {
        name: connectionName(connection, connected),
        vhost: name,
        user,
        node: connected.nodes.get(connection.gateway),
        ...peerOf(connection),
        ...localOf(connection),
        ssl: connection.isEncrypted,
        ...connection.tls,
        auth_mechanism: connection.mechanism,
        ...givenNameOf(connection),
        protocol,
        state: stateOf(connection),
        blocked_reason: connection.blockedReason,
        type: "network",
        user_who_performed_action: user,
        ...ERLANG_PROCESS,
        channels,
        messages_unacknowledged: unacked,
        container_id: connection.containerId,
        client_properties: clientProperties,
        frame_max: frameMax,
        channel_max: channelMax,
        timeout: heartbeat,
        connected_at: connection.openedAt,
        message_stats: { ...toStats(connection.traffic), ...(connection.flow && flowToStats(connection.flow)) },
      };
    });
  });
}

/** With its virtual host. */
export async function findConnection(session: Session, name: string): Promise<readonly [Management, ConnectionReport]> {
  for (const [vhost, management] of await opened(session, undefined)) {
    const connected = await connectedTo(session, management, vhost);
    const found = connected.connections.find((connection) => connectionName(connection, connected) === name);
    if (found !== undefined) return [management, found];
  }
  throw notFound(`there is no connection ${JSON.stringify(name)}`);
}

export function listChannels(session: Session, vhost?: string): Listed<shown.Channel> {
  return ofEach(session, vhost, async (management, name) => {
    const [connected, { items }] = await Promise.all([
      connectedTo(session, management, name),
      management.inspector.channels(),
    ]);
    const byId = new Map(connected.connections.map((connection) => [connection.id, connection]));
    return items.flatMap((channel) => {
      const connection = byId.get(channel.connection);
      return connection === undefined ? [] : [toChannel(channel, connection, connected)];
    });
  });
}

function toChannel(channel: ChannelReport, connection: ConnectionReport, connected: Connected): Item & shown.Channel {
  const name = connectionName(connection, connected);
  return {
    name: `${name} (${channel.number})`,
    number: channel.number,
    vhost: connected.vhost,
    user: connection.user,
    node: connected.nodes.get(connection.gateway),
    connection_details: { name, ...peerOf(connection) },
    state: "running",
    user_who_performed_action: connection.user,
    ...{ ...ERLANG_PROCESS, cached_segments: 0, pending_raft_commands: 0 },
    confirm: channel.confirms,
    transactional: channel.transactional === true,
    consumer_count: channel.consumers,
    prefetch_count: channel.prefetch,
    global_prefetch_count: channel.globalPrefetch,
    messages_unacknowledged: channel.unacked,
    messages_unconfirmed: channel.unconfirmed,
    message_stats: channel.flow && flowToStats(channel.flow),
    ...givenNameOf(connection),
  };
}

export function listConsumers(session: Session, vhost?: string): Listed<shown.Consumer> {
  return ofEach(session, vhost, async (management, name) => {
    const [connected, { items }] = await Promise.all([
      connectedTo(session, management, name),
      management.inspector.consumers(),
    ]);
    const byId = new Map(connected.connections.map((connection) => [connection.id, connection]));
    return items.flatMap((consumer) => {
      const connection = byId.get(consumer.connection);
      const { gateway } = consumer;
      if (gateway !== undefined && session.maySee(undefined))
        return [toConsumer(consumer, { gateway, peer: "shovel:0", user: "", clientProperties: {} }, connected)];
      return connection === undefined ? [] : [toConsumer(consumer, connection, connected)];
    });
  });
}

function toConsumer(
  consumer: ConsumerReport,
  connection: Pick<ConnectionReport, "gateway" | "peer" | "user" | "clientProperties">,
  connected: Connected,
): Item & shown.Consumer {
  const name = connectionName(connection, connected);
  return {
    consumer_tag: consumer.tag,
    queue: { name: consumer.queue, vhost: connected.vhost },
    active: consumer.activity !== "waiting",
    activity_status: consumer.activity ?? "up",
    arguments: shownArguments(consumer.arguments ?? {}),
    consumer_timeout: consumer.timeoutMs ?? 0,
    ack_required: consumer.acknowledge,
    exclusive: consumer.exclusive,
    prefetch_count: consumer.prefetch,
    messages_unacknowledged: consumer.unacked ?? null,
    channel_details: {
      name: `${name} (${consumer.channel})`,
      number: consumer.channel,
      connection_name: name,
      node: connected.nodes.get(connection.gateway),
      user: connection.user,
      ...givenNameOf(connection),
      ...peerOf(connection),
    },
  };
}

// --- the whole ---

/** The gateways of all virtual hosts that the user may use. A process that serves several counts once. */
async function gateways(session: Session): Promise<readonly GatewayReport[]> {
  const all = await opened(session, undefined);
  const reading = all.map(async ([vhost, { inspector }]) =>
    (await inspector.gateways()).items.map((gateway) => ({
      ...gateway,
      refusals: gateway.refusals.map((refusal) => ({ ...refusal, text: textIn(refusal, vhost) })),
    })),
  );
  return (await Promise.all(reading)).flat();
}

export async function listNodes(session: Session, storage: FreeStorage | undefined): Listed<shown.GatewayNode> {
  const nodes = new Map<string, Item & shown.GatewayNode>();
  const all = await gateways(session);
  const nodeName = await nodeNamesOf(session, all);
  for (const gateway of all) {
    const name = nodeName(gateway);
    const isLeader = gateway.leads || nodes.get(name)?.leads === true;
    nodes.set(name, {
      name,
      type: "disc",
      running: true,
      os_pid: String(gateway.pid),
      uptime: Date.now() - gateway.startedAt,
      mem_used: gateway.memory,
      ...resourcesOf(gateway, storage?.freeBytes),
      ...(nodes.get(name)?.disk_free_alarm === true && { disk_free_alarm: true }),
      ...ERLANG_NODE,
      ...{ rabbitmq_version: RABBITMQ_VERSION, rates_mode: "basic", mem_calculation_strategy: "rss" },
      disk_free_limit: storage?.reserveBytes ?? 0,
      being_drained: false,
      partitions: [],
      leads: isLeader,
    });
  }
  return [...nodes.values()];
}

export async function listVhosts(session: Session): Promise<readonly Item[]> {
  const names = await session.virtualHosts();
  const open = await ofEach(session, undefined, async (management, name) => {
    const { items } = await management.queues(ALLOW_UNCOUNTED);
    const serving = (await management.inspector.gateways()).items;
    const nodeName = await nodeNamesOf(session, serving, name);
    const state = {
      cluster_state: Object.fromEntries(serving.map((gateway) => [nodeName(gateway), "running"])),
      message_stats: sumStats(serving),
      protected_from_deletion: hasFlag(await session.root(), name, "deletion-protection"),
      tracing: hasFlag(await session.root(), name, "tracing"),
    };
    return [{ name, ...fromMetadata(management.settings?.metadata), ...totalsOf(items), ...state }];
  });
  const byName = new Map(open.map((item) => [item.name, item]));
  return names.map((name) => byName.get(name) ?? { name, tracing: false, state: "unavailable" });
}

function totalsOf(queues: readonly Pick<QueueReport, "ready" | "unacked">[]): Item & shown.Overview["queue_totals"] {
  const ready = queues.reduce((all, queue) => all + queue.ready, 0);
  const unacked = queues.reduce((all, queue) => all + queue.unacked, 0);
  return { messages: ready + unacked, messages_ready: ready, messages_unacknowledged: unacked };
}

export interface About {
  readonly version: string;
  readonly clusterName: string;
  readonly listeners: readonly Listener[];
}

/** A port of this gateway. */
export interface Listener {
  /** As RabbitMQ calls it. */
  readonly protocol: "amqp" | "amqp/ssl" | "http" | "https";
  readonly host: string;
  readonly port: number;
  readonly certificate?: NamedFile | undefined;
}

export async function overview(
  session: Session,
  rates: Rates,
  { version, clusterName, listeners }: About,
): Promise<Item & shown.Overview> {
  const all = await opened(session, undefined);
  const managements = all.map(([, management]) => management);
  const [queues, reports] = await Promise.all([
    Promise.all(managements.map(async (management) => (await management.queues(ALLOW_UNCOUNTED)).items)),
    gateways(session),
  ]);
  const counts = sumStats(reports);
  const node = ownNode(await nodeNamesOf(session, reports));
  const hasProfile = managements[0]?.settings !== undefined;
  const rising = rates.of(`${session.user}\0${all.map(([name]) => name).join("\0")}`, counts);
  const count = (of: "connections" | "channels" | "consumers"): number =>
    reports.reduce((sum, report) => sum + report[of], 0);
  return {
    management_version: version,
    // Tools compare this with the RabbitMQ versions that they know.
    rabbitmq_version: RABBITMQ_VERSION,
    product_name: "amqp",
    product_version: version,
    cluster_name: clusterName,
    node,
    listeners: listeners.map(({ protocol, host, port }) => ({
      ...{ node, protocol, ip_address: host === "localhost" ? "127.0.0.1" : host, port },
      tls: protocol === "https" || protocol === "amqp/ssl",
      socket_opts: {},
    })),
    contexts: listeners
      .filter(({ protocol }) => protocol.startsWith("http"))
      .map(({ host, port }) => ({
        node,
        description: "RabbitMQ Management",
        path: "/",
        ip: host,
        ssl_opts: [],
        cowboy_opts: "[]",
        port: `${port}`,
      })),
    exchange_types: [...EXCHANGE_TYPES, ...(hasProfile ? PROFILE_EXCHANGE_TYPES : [])].map((name) => ({
      name,
      description: `${name} exchange`,
      enabled: true,
    })),
    ...ERLANG_OVERVIEW,
    default_queue_type: (await session.root()).settings?.metadata.initialQueueType ?? "classic",
    is_op_policy_updating_enabled: hasProfile,
    enable_queue_totals: false,
    sample_retention_policies: { global: [600, 3600, 86_400], basic: [600, 3600], detailed: [600] },
    disable_stats: false,
    rates_mode: "basic",
    message_stats: withRates(counts, rising),
    queue_totals: totalsOf(queues.flat()),
    object_totals: {
      channels: count("channels"),
      connections: count("connections"),
      consumers: count("consumers"),
      exchanges: managements.reduce((sum, management) => sum + management.exchanges().length + 1, 0),
      queues: queues.reduce((sum, each) => sum + each.length, 0),
    },
    refusals: reports
      .flatMap(({ refusals }) => refusals)
      .filter(({ user }) => session.maySee(user))
      .sort((a, b) => b.time - a.time)
      .slice(0, 50),
  };
}

const EXCHANGE_TYPES = ["direct", "fanout", "topic"];
const PROFILE_EXCHANGE_TYPES = ["headers", "x-consistent-hash", "x-modulus-hash", "x-delayed-message"];

function withRates(
  counts: Readonly<Record<string, number>>,
  rates: Readonly<Record<string, number>>,
): shown.Overview["message_stats"] {
  return Object.fromEntries(
    Object.entries(counts).flatMap(([name, count]) => [
      [name, count],
      [`${name}_details`, { rate: rates[name] ?? 0 }],
    ]),
  );
}
