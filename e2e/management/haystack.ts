// Dead-letter queues with 100,000 messages, among which one is the poison message.
import { encodeMessage, fields } from "@amqp/codec10";
import type { ServiceBusClient } from "@azure/service-bus";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { isLongRun } from "../harness/long-run.ts";
import { declareWork, poison, poisonEntity, type Site } from "./incident.ts";

export const HAYSTACK_MESSAGES: number = isLongRun ? 100_000 : 12_000;
/** The place of the poison message. */
export const NEEDLE_POSITION: number = Number(process.env.AMQP_NEEDLE_POSITION ?? 10_000);
export const NEEDLE = '{"order":"A-1042","price":null}';
const BATCH_MESSAGES = 1_000;

const bodyOf = (order: number): Buffer => Buffer.from(`{"order":"B-${order}","price":1}`);

/**
 * Only the poison message really dies: the others are published as dead letters, which takes a fraction of the time.
 */
async function fill(
  publish: (order: number, isLast: boolean) => Promise<unknown> | undefined,
  die: () => Promise<void>,
): Promise<void> {
  for (let order = 1; order <= HAYSTACK_MESSAGES; order++) {
    const isLast = order % BATCH_MESSAGES === 0 || order === NEEDLE_POSITION - 1;
    await (order === NEEDLE_POSITION ? die() : publish(order, isLast));
  }
}

/** Fills the queue `failed` with dead letters of the queue `work`. */
export async function fillQueue({ channel }: Site): Promise<void> {
  await declareWork(channel, "work", "failed");
  const options = { headers: { "x-death": [{ queue: "work", reason: "expired" }] } };
  const headers = { at: { "!": "timestamp", value: 1e9 }, region: "xx" };
  await fill(
    (order, isLast) => {
      channel.sendToQueue("failed", bodyOf(order), options);
      return isLast ? channel.waitForConfirms() : undefined;
    },
    () => poison(channel, ["work", "failed"], NEEDLE, { messageId: "m-1042", headers }),
  );
}

/** Fills the dead-letter queue of the entity `bulk`. */
export async function fillEntity({ gateway }: Site, client: ServiceBusClient): Promise<void> {
  const nats = await connect({ servers: gateway.natsUrl });
  const { streams } = await jetstreamManager(nats);
  await poisonEntity(client, ["bulk"], { body: "shows the subject of dead letters" }, "Sample");
  const { subject = "", seq = 0 } =
    (await streams.getMessage("AMQP_SB", { last_by_subj: "amqp-sb.bulk$dlq.m.>" })) ?? {};
  await streams.deleteMessage("AMQP_SB", seq, false);
  const applicationProperties = fields({ DeadLetterReason: "Timeout" });
  const needle = { body: Buffer.from(NEEDLE), messageId: "m-1042", applicationProperties: { tries: 3, region: "xx" } };
  await fill(
    (order, isLast) => {
      const message = encodeMessage({ applicationProperties, body: bodyOf(order) });
      return isLast ? jetstream(nats).publish(subject, message) : void nats.publish(subject, message);
    },
    () => poisonEntity(client, ["bulk"], needle, "Invalid"),
  );
  await nats.close();
}
