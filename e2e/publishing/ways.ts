// Every way in which a message enters a virtual host, behind one signature.
import { openManagedBroker } from "@amqp/broker/managed";
import { encodeProperties, fromPlain, type PlainTable } from "@amqp/codec";
import { encodeMessage, fields, type Value } from "@amqp/codec10";
import { createLog } from "@amqp/gateway";
import { Relay } from "@amqp/protocols";
import { connect, headers } from "@nats-io/transport-node";
import { onTestFinished } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { until } from "../harness/patience.ts";
import { Transactor } from "../harness/transactor.ts";
import { Peer } from "../random/torture/actors/peer.ts";

export const APP = { user: "app", password: "app" };

export interface Site {
  readonly gateway: BootedGateway;
  readonly env: Readonly<Record<string, string>>;
  /** As the administrator. */
  readonly http: Http;
}

export interface TestMessage {
  readonly exchange: string;
  readonly key: string;
  readonly body: string;
  readonly userId?: string;
  readonly expiration?: string;
  readonly headers?: PlainTable;
}

/** What a rule may need of a way: a user, the properties of AMQP 0-9-1, or a gateway's counters. */
export type Feature = "login" | "0-9-1" | "counters";

interface Way {
  readonly column: "client" | "shovel" | "stored";
  readonly lacks?: readonly Feature[];
  /** Resolves to the broker's complaint, if it has one. */
  send(site: Site, message: TestMessage): Promise<string | undefined>;
}

export const WAYS: Readonly<Record<string, Way>> = {
  "AMQP 0-9-1": { column: "client", send: (site, message) => send091(site, message, "confirm") },
  "an AMQP 0-9-1 transaction": { column: "client", send: (site, message) => send091(site, message, "tx") },
  "AMQP 1.0": { column: "client", lacks: ["0-9-1"], send: (site, message) => send10(site, message, "none") },
  "an AMQP 1.0 transaction": {
    column: "client",
    lacks: ["0-9-1"],
    send: (site, message) => send10(site, message, "commit"),
  },
  HTTP: { column: "client", send: sendHttp },
  "the command": { column: "client", lacks: ["login", "counters"], send: sendCommand },
  "a shovel": { column: "shovel", send: sendShovel },
  "a move": { column: "stored", send: sendMove },
  "the migration": { column: "stored", lacks: ["login", "counters"], send: sendMigration },
};

function propertiesOf({ userId, expiration, headers }: Partial<TestMessage>) {
  return { userId, expiration, headers: headers && fromPlain(headers) };
}

function jsonOf({ exchange, key, body, userId, expiration, headers }: TestMessage): object {
  const properties = { user_id: userId, expiration, headers };
  return { exchange, routing_key: key, payload: body, payload_encoding: "string", properties };
}

function asApp({ gateway }: Site): Http {
  return new Http(managementUrl(gateway), `${APP.user}:${APP.password}`);
}

async function send091({ gateway }: Site, message: TestMessage, mode: "confirm" | "tx"): Promise<string | undefined> {
  const peer = (await Peer.open(gateway.port, 0, {}, APP)) as Peer;
  onTestFinished(() => peer.destroy());
  await peer.ask(1, "channel.open", {});
  await peer.ask(1, `${mode}.select`, {});
  peer.publishWith(
    1,
    { exchange: message.exchange, routingKey: message.key },
    Buffer.from(message.body),
    propertiesOf(message),
  );
  const answer = await (mode === "tx"
    ? peer.ask(1, "tx.commit", {})
    : peer.ask(1, "exchange.declare", { exchange: "amq.direct", passive: true }));
  return answer.kind === "ok" ? undefined : JSON.stringify(answer);
}

export async function send10(
  { gateway }: Site,
  message: TestMessage,
  transaction: "none" | "commit" | "rollback",
): Promise<string | undefined> {
  const client = await Transactor.connect(gateway.port, undefined, APP);
  onTestFinished(() => client.destroy());
  const txnId = transaction === "none" ? undefined : await client.declare();
  const bytes = encodeMessage({
    messageAnnotations: message.headers && fields({ "x-cc": message.headers.CC as Value }),
    properties: {
      subject: message.key,
      userId: message.userId === undefined ? undefined : Buffer.from(message.userId),
    },
    body: Buffer.from(message.body),
  });
  const link = await client.sender(`/exchange/${message.exchange}`);
  const answer = await client.sendOctets(link, bytes, txnId).catch((error: unknown) => error);
  const text = JSON.stringify(answer);
  if (!/"(accepted|released)"/.test(text)) return text;
  if (txnId !== undefined) await client.discharge(txnId, transaction === "rollback");
  return undefined;
}

async function sendHttp(site: Site, message: TestMessage): Promise<string | undefined> {
  return (await asApp(site).ask("POST", `exchanges/%2F/${message.exchange}/publish`, jsonOf(message))).body.reason;
}

async function sendCommand({ env }: Site, message: TestMessage): Promise<string | undefined> {
  const { code, err } = await start(["publish", "--json"], env, JSON.stringify(jsonOf(message))).end;
  return code === 0 ? undefined : err;
}

/** Stores the message in a new queue as a NATS client, which no rule of the gateway stops. */
export async function storeIn({ gateway, http }: Site, queue: string, message: Partial<TestMessage>): Promise<void> {
  await http.ask("PUT", `queues/%2F/${queue}`, { durable: true });
  const nats = await connect({ servers: gateway.natsUrl });
  const head = headers();
  head.set("Amqp-Props", encodeProperties(propertiesOf(message)).toString("base64"));
  await nats.request(`amqp._.${queue}`, message.body, { headers: head, timeout: 60_000 });
  await nats.close();
}

/** Starts a shovel, and returns the function that reads its state. */
export async function startShovel(
  { http }: Site,
  source: string,
  destination: object,
): Promise<() => Promise<{ forwarded?: number; unrouted?: number; state?: string; reason?: string }>> {
  const uri = `amqp://${APP.user}:${APP.password}@/%2F`;
  const path = `parameters/shovel/%2F/${source}`;
  await http.ask("PUT", path, { value: { "src-uri": uri, "src-queue": source, "dest-uri": uri, ...destination } });
  onTestFinished(async () => void (await http.ask("DELETE", path)));
  return async () => {
    const { status, body } = await http.ask("GET", `shovels/vhost/%2F/${source}`);
    return status === 200 ? body : {};
  };
}

async function sendShovel(site: Site, message: TestMessage): Promise<string | undefined> {
  // Under an unbound fixed key, the message would wait. It keeps its own key instead, which is the source's name.
  const keepsKey = message.key === "unbound";
  const source = `${message.exchange}-${keepsKey ? message.key : "source"}`;
  await storeIn(site, source, message);
  const key = keepsKey ? {} : { "dest-exchange-key": message.key };
  const read = await startShovel(site, source, { "dest-exchange": message.exchange, ...key });
  const { reason } = await until(async () => {
    const state = await read();
    return (state.forwarded === 1 || state.unrouted === 1 || Boolean(state.reason)) && state;
  });
  return reason ?? undefined;
}

async function sendMove(site: Site, message: TestMessage): Promise<string | undefined> {
  const source = `${message.exchange}-source`;
  await storeIn(site, source, message);
  const { body } = await asApp(site).ask("POST", `queues/%2F/${source}/move`, {
    to_exchange: message.exchange,
    routing_key: message.key,
  });
  return body.moved === 1 ? undefined : JSON.stringify(body);
}

/** Stores the message as `migrate` does once it has read it from RabbitMQ. The key names its queue. */
async function sendMigration({ gateway }: Site, message: TestMessage): Promise<string | undefined> {
  const open = async () => {
    const connection = await connect({ servers: gateway.natsUrl });
    return { publishing: connection, delivering: connection, close: () => connection.close() };
  };
  const nats = await open();
  const broker = await openManagedBroker({
    ...nats,
    connect: open,
    auth: { kind: "users" },
    visits: true,
    log: createLog("error"),
  });
  const management = await broker.manage("/");
  try {
    const origin = { exchange: message.exchange, routingKey: message.key };
    const content = { properties: encodeProperties(propertiesOf(message)), body: Buffer.from(message.body) };
    const relay = management?.attach((virtualHost, client) => new Relay(virtualHost, client));
    await relay?.store(
      [{ exchange: "", routingKey: message.key, mandatory: true, origin, ...content }],
      () => undefined,
    );
    return undefined;
  } catch (error) {
    return String(error);
  } finally {
    await management?.close();
    await broker.close();
    await nats.close();
  }
}
