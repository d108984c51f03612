// Whole messages, as each protocol's consumer gets them from each type of queue. whole-messages.txt holds the answers
// of RabbitMQ 4.3, which a run with AMQP_REFERENCE_URL and --update writes.
import { elements, Message, type Value } from "@amqp/codec10";
import type { ConfirmChannel, ConsumeMessage } from "amqplib";
import rhea from "rhea";
import { expect, it, vi } from "vitest";
import { exchangeName, openConfirmChannel, queueName, until } from "../harness/amqplib/session.ts";
import { ownTarget } from "../harness/gateways/target.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

ownTarget({ AMQP_PROFILE: "rabbitmq" });

const PROTOCOLS = ["0-9-1", "1.0"] as const;
const HISTORIES = {
  fresh: [],
  "routed by several keys": [],
  released: ["release"],
  "failed twice": ["fail", "fail"],
  rejected: ["reject"],
  "failed and rejected": ["fail", "reject"],
  "routed by several keys and rejected": ["reject"],
  "over its delivery limit": ["fail", "fail"],
} as const;

type Step = "release" | "fail" | "reject" | "accept";
type Fields = Record<string, unknown>;

/** Fields that releases of the gateway have sent, and RabbitMQ does not. */
const KEPT = /^(annotation (x-death|x-opt-header-CC)|header x-cc)$/;
/**
 * The gateway's dead letters follow RabbitMQ's documentation: they lose their time to live, and their further keys when
 * they get another one. They are not flagged as redelivered. RabbitMQ 4.3 does otherwise for some types of queue.
 */
const OF_DEAD_LETTERS = /^(redelivered|hasTtl|expiration|header CC|annotation x-cc)$/;

async function publish(channel: ConfirmChannel, protocol: string, exchange: string, hasCopies: boolean): Promise<void> {
  if (protocol === "0-9-1") {
    const headers = { region: "eu", "x-trace": "t", ...(hasCopies && { CC: ["bound"], BCC: ["hidden"] }) };
    const properties = { persistent: true, messageId: "m", contentType: "text/plain", expiration: "600000", headers };
    channel.publish(exchange, hasCopies ? "unbound" : "bound", Buffer.from("body"), properties);
    return await channel.waitForConfirms();
  }
  const sender = await openSender(await connect10(), `/exchanges/${exchange}/${hasCopies ? "unbound" : "bound"}`);
  const outcome = await send(sender, {
    ...{ durable: true, ttl: 600_000, message_id: "m", content_type: "text/plain" },
    message_annotations: { "x-trace": "t", "x-routing-key": "outdated", ...(hasCopies && { "x-cc": ["bound"] }) },
    application_properties: { region: "eu" },
    body: rhea.message.data_section(Buffer.from("body")),
  });
  expect(outcome).toBe("accepted");
}

/** Takes a message for each step, ends its delivery that way, and returns the fields of the last one. */
async function consume091(queue: string, steps: readonly Step[], isStream: boolean): Promise<Fields> {
  const channel = await openConfirmChannel();
  const got: ConsumeMessage[] = [];
  await channel.prefetch(1);
  const options = isStream ? { arguments: { "x-stream-offset": "first" } } : {};
  await channel.consume(queue, (message) => message && got.push(message), options);
  for (const [at, step] of steps.entries()) {
    const message = await until(() => got[at] ?? false);
    if (step === "accept") channel.ack(message);
    else if (step === "release") channel.nack(message);
    else channel.reject(message, step === "fail");
  }
  const { fields, properties, content } = got[steps.length - 1] as ConsumeMessage;
  const { headers, ...others } = properties;
  const { exchange, routingKey, redelivered } = fields;
  return { exchange, routingKey, redelivered, ...others, ...prefixed("header", headers), body: content.toString() };
}

async function consume10(queue: string, steps: readonly Step[], isStream: boolean): Promise<Fields> {
  // rhea's own form of a message has lost the types.
  const decode = vi.spyOn(rhea.message, "decode");
  const filter = isStream
    ? { "rabbitmq:stream-offset-spec": rhea.types.wrap_described("first", "rabbitmq:stream-offset-spec") }
    : undefined;
  const source = { address: `/queues/${queue}`, filter };
  const { deliveries } = await openReceiver(await connect10(), { source, autoaccept: false });
  for (const [at, step] of steps.entries()) {
    const delivery = await until(() => deliveries[at] ?? false);
    if (step === "fail") delivery.modified({ delivery_failed: true });
    else delivery[step]();
  }
  const message = new Message(decode.mock.calls[steps.length - 1]?.[0] as Buffer);
  decode.mockRestore();
  const { type: _, ttl, ...header } = message.header ?? {};
  const { type: __, ...properties } = message.properties ?? {};
  return {
    ...{ ...header, ...properties, hasTtl: ttl !== undefined, body: Buffer.from(message.data ?? []).toString() },
    ...prefixed("annotation", toPlain({ type: "map", value: message.messageAnnotations ?? [] })),
    ...prefixed("property", toPlain({ type: "map", value: message.applicationProperties ?? [] })),
  };
}

function toPlain(value: Value): unknown {
  if (Array.isArray(value)) return value.map(toPlain);
  if (typeof value !== "object" || value === null || !("type" in value)) return value;
  if (value.type === "array") return { array: elements(value.value).map(toPlain) };
  if (value.type === "timestamp") return Math.abs(Date.now() - Number(value.value)) < 600_000 ? "recent" : "old";
  if (value.type !== "map") return `${value.type} ${value.value}`;
  return Object.fromEntries(
    value.value.map(([key, each]) => [`${toPlain(key)}`.replace("symbol ", ":"), toPlain(each)]),
  );
}

function prefixed(prefix: string, fields: unknown): Fields {
  const entries = Object.entries(fields ?? {});
  return Object.fromEntries(entries.map(([name, value]) => [`${prefix} ${name.replace(/^:/, "")}`, value]));
}

function sorted(key: string, value: unknown): unknown {
  if (key === "time") return "time";
  if (typeof value === "bigint") return String(value);
  const isTable = typeof value === "object" && value !== null && !Array.isArray(value);
  return isTable ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;
}

async function observe(from: string, to: string, type: string, history: keyof typeof HISTORIES): Promise<string> {
  const channel = await openConfirmChannel();
  const [exchange, first, dead] = [exchangeName(), queueName(), queueName()];
  const isDead = /rejected|limit/.test(history);
  await channel.assertExchange(exchange, "direct");
  // A stream queue has no dead letters of its own, but takes those of a quorum queue.
  const firstType = isDead && type === "stream" ? "quorum" : type;
  const limit = history.includes("limit") ? { "x-delivery-limit": 1 } : {};
  const lettering = isDead ? { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead, ...limit } : {};
  await channel.assertQueue(first, { arguments: { "x-queue-type": firstType, ...lettering } });
  if (isDead) await channel.assertQueue(dead, { arguments: { "x-queue-type": type } });
  await channel.bindQueue(first, exchange, "bound");
  await publish(channel, from, exchange, history.includes("keys"));
  const consume = to === "1.0" ? consume10 : consume091;
  if (isDead) await consume(first, HISTORIES[history], false);
  const fields = await consume(
    isDead ? dead : first,
    [...(isDead ? [] : HISTORIES[history]), "accept"],
    type === "stream",
  );
  const shown = Object.entries(fields).filter(
    ([name, value]) => value !== undefined && !KEPT.test(name) && !(isDead && OF_DEAD_LETTERS.test(name)),
  );
  const text = shown
    .map(([name, value]) => `${name}=${JSON.stringify(value, sorted)}`)
    .sort()
    .join("; ");
  return text.replaceAll(exchange, "X").replaceAll(first, "FIRST").replaceAll(dead, "DEAD").replaceAll('"', "");
}

it("a consumer gets the message that RabbitMQ gives it", async () => {
  const rows: string[] = [];
  for (const history of Object.keys(HISTORIES) as (keyof typeof HISTORIES)[])
    for (const type of ["classic", "quorum", "stream"]) {
      if (type === "stream" ? /released|twice/.test(history) : type === "classic" && history.includes("limit"))
        continue;
      for (const from of PROTOCOLS)
        for (const to of PROTOCOLS)
          rows.push(`${history}, ${type}, ${from} to ${to}: ${await observe(from, to, type, history)}\n`);
    }
  await expect(rows.join("")).toMatchFileSnapshot("whole-messages.txt");
});
