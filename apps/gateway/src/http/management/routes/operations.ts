/**
 * The operations of the management API: declare, delete, bind, publish, get and purge. Each is the AMQP operation, with the
 * same refusals.
 */
import { isRefusal, type ManagedMessage, type Management } from "@amqp/broker/internal";
import { lackOfRoom, type NamespaceLimits } from "../../../admin/quota.ts";
import { type Answer, badRequest, Failure, NO_CONTENT, notFound, ok, refused, unlessRefused } from "../answer.ts";
import { type Body, count, flag, object, text } from "../body.ts";
import { DEFAULT_EXCHANGE, propertiesKey } from "../reports/reports.ts";

/** The name of an exchange, as a path has it. */
export function exchangeNamed(name: string): string {
  return name === DEFAULT_EXCHANGE ? "" : name;
}

export async function declareExchange(management: Management, name: string, body: Body): Promise<Answer> {
  const isNew = !management.exchanges().some((exchange) => exchange.name === name);
  const refusal = await management.declareExchange(name, {
    type: text(body, "type", "direct"),
    durable: flag(body, "durable", true),
    autoDelete: flag(body, "auto_delete", false),
    internal: flag(body, "internal", false),
    arguments: object(body, "arguments"),
  });
  if (refusal !== undefined) throw refused(refusal);
  return isNew ? { status: 201 } : NO_CONTENT;
}

export async function deleteExchange(management: Management, name: string, query: URLSearchParams): Promise<Answer> {
  if (!management.exchanges().some((exchange) => exchange.name === name)) throw notFound();
  const refusal = await management.deleteExchange(name, { ifUnused: query.get("if-unused") === "true" });
  if (refusal !== undefined) throw refused(refusal);
  return NO_CONTENT;
}

export async function declareQueue(
  management: Management,
  name: string,
  body: Body,
  limits: NamespaceLimits,
): Promise<Answer> {
  const isNew = (await management.queue(name)) === undefined;
  checkRoom(management, limits, "queues", () => isNew);
  unlessRefused(
    await management.declareQueue(name, {
      durable: flag(body, "durable", true),
      autoDelete: flag(body, "auto_delete", false),
      arguments: object(body, "arguments"),
    }),
  );
  return isNew ? { status: 201 } : NO_CONTENT;
}

export async function deleteQueue(management: Management, name: string, query: URLSearchParams): Promise<Answer> {
  if ((await management.queue(name)) === undefined) throw notFound();
  const options = { ifUnused: query.get("if-unused") === "true", ifEmpty: query.get("if-empty") === "true" };
  unlessRefused(await management.deleteQueue(name, options));
  return NO_CONTENT;
}

export async function purgeQueue(management: Management, name: string): Promise<Answer> {
  unlessRefused(await management.purgeQueue(name));
  return NO_CONTENT;
}

export async function bind(
  management: Management,
  exchange: string,
  queue: string,
  body: Body,
  limits: NamespaceLimits,
): Promise<Answer> {
  const key = text(body, "routing_key", "");
  const args = object(body, "arguments");
  checkRoom(management, limits, "bindings", () => !findBinding(management, exchange, queue, propertiesKey(key, args)));
  const refusal = await management.bind({ exchange, queue, key, arguments: args });
  if (refusal !== undefined) throw refused(refusal);
  // Relative to the path of the request, whose last part is the queue.
  const location = [queue, propertiesKey(key, args)].map(encodeURIComponent).join("/");
  return { status: 201, headers: { location } };
}

export async function unbind(
  management: Management,
  exchange: string,
  queue: string,
  properties: string,
): Promise<Answer> {
  const found = findBinding(management, exchange, queue, properties);
  if (found === undefined) throw notFound();
  const refusal = await management.unbind(found);
  if (refusal !== undefined) throw refused(refusal);
  return NO_CONTENT;
}

export async function bindExchange(
  management: Management,
  source: string,
  destination: string,
  body: Body,
  limits: NamespaceLimits,
): Promise<Answer> {
  const binding = { source, destination, key: text(body, "routing_key", ""), arguments: object(body, "arguments") };
  const properties = propertiesKey(binding.key, binding.arguments);
  checkRoom(management, limits, "bindings", () => !findExchangeBinding(management, source, destination, properties));
  const refusal = await management.bindExchange(binding);
  if (refusal !== undefined) throw refused(refusal);
  const location = [destination, properties].map(encodeURIComponent).join("/");
  return { status: 201, headers: { location } };
}

export async function unbindExchange(
  management: Management,
  source: string,
  destination: string,
  properties: string,
): Promise<Answer> {
  const found = findExchangeBinding(management, source, destination, properties);
  if (found === undefined) throw notFound();
  const refusal = await management.unbindExchange(found);
  if (refusal !== undefined) throw refused(refusal);
  return NO_CONTENT;
}

function findBinding(
  management: Management,
  exchange: string,
  queue: string,
  properties: string,
): ReturnType<Management["bindings"]>[number] | undefined {
  return management
    .bindings(queue)
    .find((binding) => binding.exchange === exchange && propertiesKey(binding.key, binding.arguments) === properties);
}

function findExchangeBinding(
  management: Management,
  source: string,
  destination: string,
  properties: string,
): ReturnType<Management["exchangeBindings"]>[number] | undefined {
  return management
    .exchangeBindings()
    .filter((binding) => binding.source === source && binding.destination === destination)
    .find((binding) => propertiesKey(binding.key, binding.arguments) === properties);
}

/** A full virtual host still accepts the declarations that it has. @throws Failure */
function checkRoom(
  management: Management,
  limits: NamespaceLimits,
  kind: "queues" | "bindings",
  isNew: () => boolean,
): void {
  const lack = lackOfRoom(management, limits, kind, 1);
  if (lack !== undefined && isNew()) throw new Failure(400, "resource_error", lack);
}

export function decodePayload(body: Body): Buffer {
  const encoding = text(body, "payload_encoding", "string");
  if (encoding !== "string" && encoding !== "base64")
    throw badRequest(`payload_encoding is ${JSON.stringify(encoding)}: use string or base64`);
  return Buffer.from(text(body, "payload"), encoding === "string" ? "utf8" : "base64");
}

export async function publish(management: Management, exchange: string, body: Body): Promise<Answer> {
  const payload = decodePayload(body);
  const routingKey = text(body, "routing_key");
  const properties = object(body, "properties");
  return ok(unlessRefused(await management.publish({ exchange, routingKey, properties, body: payload })));
}

const MAX_GET_MESSAGES = 10_000;

const ACK_MODES = {
  ack_requeue_true: "requeue",
  reject_requeue_true: "requeue",
  ack_requeue_false: "acknowledge",
  reject_requeue_false: "reject",
} as const;

export async function get(management: Management, queue: string, body: Body): Promise<Answer> {
  const mode = text(body, "ackmode", "ack_requeue_true");
  if (!Object.hasOwn(ACK_MODES, mode))
    throw badRequest(`ackmode is ${JSON.stringify(mode)}: use ${Object.keys(ACK_MODES).join(", ")}`);
  const most = count({ count: 1, ...body }, "count", { least: 1, most: MAX_GET_MESSAGES });
  const messages = await management.get(queue, most, ACK_MODES[mode as keyof typeof ACK_MODES]);
  if (isRefusal(messages)) throw refused(messages);
  return ok(messages.map((message) => ({ ...toItem(message, body), message_count: message.left })));
}

function toItem({ exchange, routingKey, redelivered, properties, body }: ManagedMessage, request: Body): object {
  return { exchange, routing_key: routingKey, redelivered, properties, ...payloadOf(body, request) };
}

/** A message's body in the `encoding` that the request asks for, cut to its `truncate`. */
export function payloadOf(body: Uint8Array, request: Body): object {
  const truncate = request.truncate === undefined ? undefined : count(request, "truncate", { least: 0, most: 2 ** 31 });
  const octets = Buffer.from(body.subarray(0, truncate));
  const isText = text(request, "encoding", "auto") !== "base64" && isUtf8(octets, octets.length < body.length);
  return {
    payload: octets.toString(isText ? "utf8" : "base64"),
    payload_encoding: isText ? "string" : "base64",
    payload_bytes: body.length,
  };
}

/** A character may be cut at the end. */
function isUtf8(octets: Uint8Array, isCut: boolean): boolean {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(octets, { stream: isCut });
    return true;
  } catch {
    return false;
  }
}
