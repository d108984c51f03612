// Creates a queue or topic when a client first uses its bare name, as ActiveMQ Artemis does for JMS applications. The
// node is declared through the connection's own virtual host, so the login's rights and limits apply.

import type { Source, Target } from "@amqp/codec10";
import { isRefusal, type Refusal } from "@amqp/core/ports";
import { queueSpec } from "../../arguments/specs.ts";
import type { Address } from "../../message/addresses.ts";
import type { LinkConnection } from "../link-connection.ts";

/**
 * The names of temporary queues and topics, which must not return as durable ones when a late reply is sent to them.
 */
const GENERATED_NAME = /^(amq|client)[.-](gen|topic)-/;

/**
 * @param capabilities of the terminus. Without `queue` or `topic`, a node of either kind will do, and a queue is
 * created.
 * @param right what the client wants to do with the node, which is not created for a client that would then be refused
 * @returns a refusal if the node is missing and cannot be created
 */
export async function createIfMissing(
  name: string,
  capabilities: readonly string[] = [],
  connection: LinkConnection,
  right: "read" | "write",
): Promise<Refusal | undefined> {
  return connection.autoCreate && !isTemporary(name, capabilities)
    ? await create(name, capabilities, connection, right, { durable: true })
    : undefined;
}

function isTemporary(name: string, capabilities: readonly string[]): boolean {
  return GENERATED_NAME.test(name) || capabilities.some((each) => each.startsWith("temporary-"));
}

/** Adds the setting that would have created a missing node to its refusal. */
export function withAutoCreateAdvice(refusal: Refusal, address: Address, capabilities: readonly string[]): Refusal {
  const isMissing = refusal.name === "no-queue" || refusal.name === "no-exchange";
  if (!isMissing || address.type !== "name" || isTemporary(address.name, capabilities)) return refusal;
  return { ...refusal, text: `${refusal.text}: declare it, or set AMQP_AUTO_CREATE=1` };
}

/**
 * Like {@link createIfMissing}, but for a link's terminus. The address `/queue/NAME` creates a queue that is as durable
 * as the terminus.
 */
export async function createNode(
  address: Address,
  { capabilities, durable }: Source | Target,
  connection: LinkConnection,
  right: "read" | "write",
): Promise<Refusal | undefined> {
  if (address.type === "name") return await createIfMissing(address.name, capabilities, connection, right);
  if (address.type !== "queue" || address.declares !== true) return undefined;
  return await create(address.queue, ["queue"], connection, right, { durable: Boolean(durable) });
}

async function create(
  name: string,
  capabilities: readonly string[],
  { virtualHost, client, quota }: LinkConnection,
  right: "read" | "write",
  { durable }: { durable: boolean },
): Promise<Refusal | undefined> {
  const isTopic = capabilities.includes("topic");
  const exists = (): boolean => {
    const isExchange = !isRefusal(virtualHost.route(name, ""));
    if (isTopic) return isExchange;
    const route = virtualHost.route("", name);
    return (!isRefusal(route) && virtualHost.routable(route)) || (isExchange && !capabilities.includes("queue"));
  };
  if (exists()) return;
  await virtualHost.sync();
  if (exists()) return;
  const { rights } = virtualHost;
  // Sending to a queue needs write on the default exchange.
  const refused =
    isTopic || right === "write"
      ? rights?.check(right, "exchange", isTopic ? name : "")
      : rights?.check(right, "queue", name);
  if (refused !== undefined) return refused;
  const common = { name, durable, autoDelete: false, arguments: "" };
  if (isTopic) return await quota.declareExchange({ ...common, kind: "topic", internal: false }, client.signal);
  const spec = queueSpec({ ...common, exclusive: false }, [], virtualHost);
  const declared = isRefusal(spec) ? spec : await quota.declareQueue(client, spec);
  return isRefusal(declared) ? declared : undefined;
}
