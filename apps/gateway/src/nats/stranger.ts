/** Finds out whether a NATS client without a login can read the gateway's data. */

import { apiPrefix } from "@amqp/jetstream/internal";
import { atMostUntil } from "@amqp/util";
import { createInbox } from "@nats-io/nats-core";
import { connectOnce, type NatsAddress, type NatsConnections, OWN_INBOX } from "./nats.ts";

const ANSWER_TIMEOUT_MS = 1_000;

/**
 * A client without a login asks each server for a record of the bucket, and names the gateway's inbox for the answer.
 * That arrives only if the client is in the gateway's account and may ask. The bucket need not exist.
 */
export async function answersStranger(
  own: NatsConnections["publishing"],
  nats: NatsAddress,
  bucket: string,
): Promise<boolean> {
  const tls = nats.tls && { ...nats.tls, identity: undefined };
  const stranger = { ...nats, tls, login: { kind: "none" } } as const;
  const reply = createInbox(OWN_INBOX.inboxPrefix);
  const answers = own.subscribe(reply, { callback: () => undefined });
  await own.flush();
  const ask = async (server: string): Promise<void> => {
    const connection = await connectOnce(stranger, server).catch(() => undefined);
    if (connection === undefined) return;
    connection.publish(`${apiPrefix(nats.domain)}.STREAM.MSG.GET.KV_${bucket}`, "", { reply });
    await atMostUntil(ANSWER_TIMEOUT_MS, () => answers.getReceived() > 0);
    await connection.close();
  };
  await Promise.all(nats.servers.map(ask));
  answers.unsubscribe();
  return answers.getReceived() > 0;
}
