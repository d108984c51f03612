// Answers an attach: finds the node that a terminus names, and makes the link's end there (AMQP 2.6.3, 3.5).
// The answer says what the terminus is, not what was asked for: no filters are taken, and no state is kept when a link ends.
// What is not there, or may not be had, is refused by an attach without a terminus and a detach that says why.
import {
  ErrorCondition,
  type FieldsOf,
  fields,
  type Source,
  StdDistMode,
  TerminusExpiryPolicy,
  toDescribed,
} from "@amqp/codec10";
import { type ErrorInput, errorOf, type Receiver, type Sender } from "@amqp/engine10";
import { type Address, isAddress, parseAddress } from "../message/addresses.ts";
import { isRefusal, type Refusal, refuse } from "../refusals.ts";
import { attachSubscription, recoverSubscription } from "./attach-subscription.ts";
import { BrowsingLink } from "./browsing-link.ts";
import { Consumer } from "./consumer.ts";
import { Coordinator } from "./coordinator.ts";
import { toError } from "./errors.ts";
import type { LinkConnection } from "./link-connection.ts";
import { Requests, Responses } from "./management.ts";
import { Publisher } from "./publisher.ts";

type Refused = Refusal | ErrorInput | undefined;
type NodeAddress = Exclude<Address, { readonly type: "management" }>;
/** What a link can be attached to. */
type Node = Exclude<NodeAddress, { readonly type: "name" }>;

/** What a receiver may answer a delivery with. */
const OUTCOMES = ["amqp:accepted:list", "amqp:rejected:list", "amqp:released:list", "amqp:modified:list"];

/** A dynamic node goes with the link that made it (AMQP 3.5.10). */
const DYNAMIC = {
  dynamic: true,
  dynamicNodeProperties: fields({ "lifetime-policy": toDescribed({ type: "delete-on-close" }) }),
};

/** What JMS calls a temporary topic. Each of its consumers would have a part of the messages. */
const NO_TOPIC = errorOf(
  ErrorCondition.NOT_IMPLEMENTED,
  "temporary topics are not implemented; declare a topic exchange, or use a temporary queue",
);

/** Answers an attach, after the topology was asked. */
export async function attach(link: Receiver | Sender, connection: LinkConnection): Promise<void> {
  try {
    const refused = link.role ? await attachPublisher(link, connection) : await attachConsumer(link, connection);
    if (refused === undefined) return;
    if (isRefusal(refused)) connection.refused(refused);
    link.refuse(isRefusal(refused) ? toError(refused) : refused);
  } catch (error) {
    link.refuse(toError(connection.broke(error)));
  }
}

/** The client wants to send: to a queue, an exchange, or, without an address, wherever its messages say. */
async function attachPublisher(link: Receiver, connection: LinkConnection): Promise<Refused> {
  const target = link.peer?.target;
  if (target?.type === "coordinator") {
    new Coordinator(link, connection).start();
    return undefined;
  }
  if (target === undefined) return errorOf(ErrorCondition.INVALID_FIELD, "an attach without a target");
  const queue = target.dynamic ? await declareDynamic(connection, target.capabilities) : undefined;
  if (typeof queue === "object") return queue;
  const named = queue ?? target.address;
  let node: Node | undefined;
  if (named !== undefined) {
    const address = parseAddress(named);
    if (!isAddress(address)) return address;
    if (address.type === "management") return attachRequests(link, connection);
    const found = await find(address, connection, target.capabilities);
    if (isRefusal(found)) return found;
    node = found;
  }
  const publisher = new Publisher(link, connection, node, ending(queue, connection));
  link.context = publisher;
  const answer = { address: named, expiryPolicy: TerminusExpiryPolicy.LINK_DETACH, capabilities: target.capabilities };
  link.accept({
    target: { type: "target", ...answer, ...(queue !== undefined && DYNAMIC) },
    maxMessageSize: BigInt(connection.messageSize),
  });
  if (link.detached) publisher.detached();
  else publisher.start();
  return undefined;
}

/** The client wants to receive: from a queue, or what is published to an exchange. */
async function attachConsumer(link: Sender, connection: LinkConnection): Promise<Refused> {
  const source = link.peer?.source;
  if (source === undefined) return recoverSubscription(link, connection);
  const made = source.dynamic ? await declareDynamic(connection, source.capabilities) : undefined;
  if (typeof made === "object") return made;
  const address = parseAddress(made ?? source.address ?? "");
  if (!isAddress(address)) return address;
  if (address.type === "management") return attachResponses(link, connection);
  // A binding key may have wildcards, which a routing key has not.
  const [key, sought] =
    address.type === "exchange" ? [address.key, { ...address, key: undefined }] : [undefined, address];
  const node = connection.quota.forConsumer() ?? (await find(sought, connection, source.capabilities));
  if (isRefusal(node)) return node;
  if (node.type === "exchange") return await attachSubscription(link, connection, source, node.exchange, key);
  if (source.distributionMode === StdDistMode.COPY && made === undefined) {
    return await attachBrowser(link, connection, source, node.queue);
  }
  const consumer = new Consumer(link, connection, () => node.queue, ending(made, connection));
  const credits = [connection.socketCredit, consumer.credit];
  const options = { acknowledge: !link.presettled, exclusive: false, credits };
  const subscription = await connection.virtualHost.subscribe(connection.client, node.queue, consumer, options);
  if (isRefusal(subscription)) return subscription;
  link.context = consumer;
  link.accept({ source: { ...answerOf(source, made), ...(made !== undefined && DYNAMIC) } });
  consumer.start(subscription);
  return undefined;
}

/** The client wants to see what is in a queue. */
async function attachBrowser(
  link: Sender,
  connection: LinkConnection,
  source: Source,
  queue: string,
): Promise<Refused> {
  const browser = await connection.virtualHost.browse(connection.client, queue);
  if (isRefusal(browser)) return browser;
  const browsing = new BrowsingLink(link, connection, browser);
  link.context = browsing;
  link.accept({ source: { ...answerOf(source, undefined), distributionMode: StdDistMode.COPY } });
  browsing.start();
  return undefined;
}

/** A client's requests to the management node, and its responses: two links of one name. */
function attachRequests(link: Receiver, connection: LinkConnection): undefined {
  const requests = new Requests(link, connection);
  link.context = requests;
  link.accept();
  requests.start();
}

function attachResponses(link: Sender, connection: LinkConnection): undefined {
  link.context = new Responses(link, connection);
  link.accept();
}

function answerOf({ address, capabilities, defaultOutcome }: Source, made: string | undefined): FieldsOf<"source"> {
  return {
    address: made ?? address,
    expiryPolicy: TerminusExpiryPolicy.LINK_DETACH,
    distributionMode: StdDistMode.MOVE,
    defaultOutcome: defaultOutcome ?? { type: "released" },
    outcomes: OUTCOMES,
    capabilities,
  };
}

/**
 * The queue or exchange that an address means; why there is none, after the topology was caught up with. Where there are both,
 * JMS clients tell by the capability `topic` that they mean the exchange.
 */
async function find(
  address: NodeAddress,
  connection: LinkConnection,
  capabilities: readonly string[] = [],
): Promise<Node | Refusal> {
  const isTopic = capabilities.includes("topic");
  const node = look(address, connection, isTopic);
  if (!isRefusal(node)) return node;
  await connection.virtualHost.sync();
  return look(address, connection, isTopic);
}

function look(address: NodeAddress, { virtualHost }: LinkConnection, isTopic: boolean): Node | Refusal {
  if (address.type === "exchange") {
    const route = virtualHost.route(address.exchange, address.key ?? "");
    return isRefusal(route) ? route : address;
  }
  const name = address.type === "queue" ? address.queue : address.name;
  const route = virtualHost.route("", name);
  if (isRefusal(route)) return route;
  const isExchange = address.type === "name" && !isRefusal(virtualHost.route(name, ""));
  if (virtualHost.routable(route) && !(isTopic && isExchange)) return { type: "queue", queue: name };
  return isExchange ? { type: "exchange", exchange: name, key: undefined } : refuse("no-queue", { queue: name });
}

/** A queue of the client's own for a dynamic terminus. Its bare name is its address: as a reply-to it works in AMQP 0-9-1 too. */
async function declareDynamic(
  { virtualHost, client, quota }: LinkConnection,
  capabilities: readonly string[] = [],
): Promise<Refusal | ErrorInput | string> {
  if (capabilities.includes("temporary-topic")) return NO_TOPIC;
  const refusal = quota.forQueue("");
  if (refusal !== undefined) return refusal;
  const kind = { durable: false, exclusive: true, autoDelete: false, type: "classic", arguments: "" } as const;
  const declared = await virtualHost.declareQueue(client, { name: "", ...kind });
  if (isRefusal(declared)) return declared;
  quota.declared(declared.name);
  return declared.name;
}

/** What a link does at its end: a dynamic node goes with it. */
function ending(queue: string | undefined, connection: LinkConnection): () => void {
  if (queue === undefined) return () => undefined;
  return () => {
    const { virtualHost, client, quota } = connection;
    quota.deleted(queue);
    connection.finish(virtualHost.deleteQueue(client, queue, { ifUnused: false, ifEmpty: false }));
  };
}
