// The definitions, workers and callers that the tests of calls share.
import { randomUUID } from "node:crypto";
import { headers, type Msg, type MsgHdrs } from "@nats-io/transport-node";
import type { Channel, ConsumeMessage, Options } from "amqplib";
import { expect, vi } from "vitest";
import type { Http } from "../harness/gateways/http.ts";
import { PATIENCE } from "../harness/patience.ts";

export const TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

export const fromNats = (subject: string, queue: string, more: object = {}) => ({
  "src-protocol": "nats",
  "src-subject": subject,
  "dest-uri": "amqp://",
  "dest-queue": queue,
  ...more,
});

export const toNats = (queue: string, subject: string, more: object = {}) => ({
  "src-uri": "amqp://",
  "src-queue": queue,
  "dest-protocol": "nats",
  "dest-subject": subject,
  ...more,
});

export const stateOf = (http: Http, name: string) => () => http.get(`shovels/vhost/%2F/${name}`);

/** Stores the shovel, and waits until it is in that state. */
export async function define(http: Http, name: string, value: object, state = "running"): Promise<void> {
  const { status, body } = await http.ask("PUT", `parameters/shovel/%2F/${name}`, { value });
  expect(status, body?.reason).toBe(201);
  // A failure shows the reason for the state that the shovel has instead.
  const check = async () => expect(await stateOf(http, name)()).toEqual(expect.objectContaining({ state }));
  await vi.waitFor(check, { timeout: PATIENCE });
}

export function toHeaders(values: Record<string, string>): MsgHdrs {
  const block = headers();
  for (const [name, value] of Object.entries(values)) block.set(name, value);
  return block;
}

export const errorOf = ({ headers }: Msg) =>
  `${headers?.get("Nats-Service-Error-Code")} ${headers?.get("Nats-Service-Error")}`.trim();

/** The worker of RabbitMQ's RPC tutorial, which doubles a number. Resolves to the requests that it receives. */
export async function doubler(
  channel: Channel,
  queue: string,
  { correlated = true, ...options }: Options.Publish & { correlated?: boolean } = {},
): Promise<ConsumeMessage[]> {
  const requests: ConsumeMessage[] = [];
  await channel.consume(queue, (request) => {
    if (request === null) return;
    requests.push(request);
    const { replyTo, correlationId } = request.properties;
    const answer = Buffer.from(`${2 * Number(request.content)}`);
    channel.sendToQueue(replyTo, answer, { ...(correlated && { correlationId }), ...options });
    channel.ack(request);
  });
  return requests;
}

/** The client of that tutorial, with a reply queue or with direct replies. */
export async function caller(channel: Channel, replyTo = "amq.rabbitmq.reply-to") {
  const waiting = new Map<string, (answer: ConsumeMessage) => void>();
  await channel.consume(replyTo, (answer) => answer && waiting.get(answer.properties.correlationId)?.(answer), {
    noAck: true,
  });
  return (key: string, body: string | Buffer, options: Options.Publish = {}, exchange = "") =>
    new Promise<ConsumeMessage>((resolve) => {
      const correlationId = randomUUID();
      waiting.set(correlationId, resolve);
      channel.publish(exchange, key, Buffer.from(body), { replyTo, correlationId, ...options });
    });
}
