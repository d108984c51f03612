// Starts a checkout's gateway on a Service Bus store with 1,000 queues and a million messages, just below its limit.
import { ok } from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage } from "@amqp/codec10";
import { connect, headers, nkeyAuthenticator } from "@nats-io/transport-node";
import { temporaryFolder } from "../../e2e/harness/owned.ts";
import { entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import { cpuSeconds } from "../processes.ts";
import { type Broker, type Checkout, startCheckout } from "./brokers.ts";

const QUEUES = 1_000;
const MESSAGES = 1_000_000;
/** Twice what a row needs, and under 1 % of the limit if the messages prepay their settlements. */
const FREE_BYTES = 10_000_000;
/** Clients cannot use the rest of the limit. */
const USABLE_RATIO = 0.9;
const MAX_UNANSWERED = 5_000;
/** Longer than the pause before a gateway's first sweep and measurement. */
const QUIET_SECONDS = 6;

const started: Map<Broker, Promise<Broker>> = new Map();

/** Resolves to a second gateway of the same checkout, which all rounds share. */
export function nearLimit(broker: Broker, size: number): Promise<Broker> {
  const starting = started.get(broker) ?? start(broker as Checkout, size);
  started.set(broker, starting);
  return starting;
}

async function start({ title, folder }: Checkout, size: number): Promise<Broker> {
  const queues = Array.from({ length: Math.ceil(QUEUES * size) }, (_, id) => ({ Name: `q${id}` }));
  const options = { dataDir: temporaryFolder("amqp-bench"), env: { AMQP_SERVICEBUS_CONFIG: entityFile(queues) } };
  const [first, messages] = [await startCheckout(title, folder, options), Math.ceil(MESSAGES * size)];
  const storedBytes = await fill(first, queues.length, messages).finally(first.stop);
  const prepaid = resolve(folder, "packages/servicebus/src/nats/prepaid.ts");
  const prepaidBytes = existsSync(prepaid) ? messages * (await import(prepaid)).PREPAID_BYTES : 0;
  const limit = Math.ceil((storedBytes + prepaidBytes + FREE_BYTES * size) / USABLE_RATIO);
  const broker = await startCheckout(title, folder, { ...options, args: [`--stream-max-bytes=${limit}`] });
  // At the first question for a size, a gateway lists all stored messages once.
  await broker.http.get("servicebus/q0");
  for (let busy = QUIET_SECONDS; busy > QUIET_SECONDS / 10;) {
    const before = cpuSeconds(broker.pids);
    await sleep(QUIET_SECONDS * 1_000);
    busy = cpuSeconds(broker.pids) - before;
  }
  return broker;
}

/** Stores small messages as the gateway does, but directly in NATS. Resolves to the size of the stream. */
async function fill({ gateway }: Checkout, queues: number, messages: number): Promise<number> {
  const authenticator = nkeyAuthenticator(Buffer.from(readFileSync(gateway.natsSeedFile, "utf8").trim()));
  const nats = await connect({ servers: gateway.natsUrl, authenticator });
  const options = { headers: headers(), timeout: 60_000 };
  options.headers.set("Sb-Ttl", "none");
  const body = Buffer.alloc(100, "x");
  for (let left = messages - 1; left >= 0; left--) {
    const subject = `amqp-sb.q${left % queues}.m.active`;
    const payload = encodeMessage({ properties: { messageId: `${left}` }, body });
    if (left % MAX_UNANSWERED === 0) await nats.request(subject, payload, options);
    else nats.publish(subject, payload, options);
  }
  const info = await nats.request("$JS.API.STREAM.INFO.AMQP_SB", "", { timeout: 60_000 }).finally(() => nats.close());
  const { state } = info.json<{ state: { messages: number; bytes: number } }>();
  ok(state.messages >= messages + queues, "NATS has dropped messages");
  return state.bytes;
}
