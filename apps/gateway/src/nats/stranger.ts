/** Finds out whether a NATS client without a login can read the gateway's data. */

import { apiPrefix } from "@amqp/jetstream/internal";
import { atMostUntil } from "@amqp/util";
import { createInbox, headers, nuid } from "@nats-io/nats-core";
import { connectOnce, type NatsAddress, type NatsConnections, OWN_INBOX } from "./nats.ts";

const ANSWER_TIMEOUT_MS = 1_000;
/** A subscription takes a moment to reach the other servers of a cluster, so the probes are sent repeatedly. */
const ROUNDS = 4;

/**
 * A client without a login tries two things on each server. It asks for a record of the bucket, and names the gateway's
 * inbox for the answer, which arrives only if the client is in the gateway's account and may ask. And it subscribes to
 * subjects on which messages and records travel, to which the gateway then publishes. The bucket need not exist.
 */
export async function answersStranger(
  own: NatsConnections["publishing"],
  nats: NatsAddress,
  bucket: string,
): Promise<boolean> {
  const tls = nats.tls && { ...nats.tls, identity: undefined };
  const stranger = { ...nats, tls, login: { kind: "none" } } as const;
  const api = apiPrefix(nats.domain);
  const reply = createInbox(OWN_INBOX.inboxPrefix);
  const records = `${nats.domain === undefined ? "" : `${api}.`}$KV.${bucket}`;
  const probes = ["amqp", "amqp-sb", records, OWN_INBOX.inboxPrefix].map((root) => `${root}.$check.${nuid.next()}`);
  let isExposed = false;
  const callback = (error: Error | null): void => {
    isExposed ||= error === null;
  };
  const answers = own.subscribe(reply, { callback });
  await own.flush();
  const attempts = await Promise.allSettled(nats.servers.map((server) => connectOnce(stranger, server)));
  const strangers = attempts.flatMap((attempt) => (attempt.status === "fulfilled" ? attempt.value : []));
  for (const connection of strangers) {
    for (const subject of probes) connection.subscribe(subject, { callback });
    connection.publish(`${api}.STREAM.MSG.GET.KV_${bucket}`, "", { reply });
  }
  await Promise.allSettled(strangers.map((connection) => connection.flush()));
  const block = headers();
  // No subject ever has this sequence, so that nothing is stored.
  block.set("Nats-Expected-Last-Subject-Sequence", "18446744073709551615");
  for (let round = 0; round < ROUNDS && strangers.length > 0 && !isExposed; round++) {
    for (const subject of probes) own.publish(subject, "", { headers: block });
    await atMostUntil(ANSWER_TIMEOUT_MS / ROUNDS, () => isExposed);
  }
  answers.unsubscribe();
  await Promise.all(strangers.map((connection) => connection.close()));
  return isExposed;
}
