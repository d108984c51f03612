/**
 * Translates a user's configure, write and read rights into NATS permissions, with RabbitMQ's meaning of each right.
 */

import type { TenantScope } from "@amqp/core";
import type { Permissions } from "@amqp/core/ports";
import { fittedName } from "@amqp/jetstream/util";
import { type Named, ROOT, toName, toWord } from "@amqp/translator";
import { namesMatching } from "./patterns.ts";
import type { UserPermission } from "./user.ts";

/** The default exchange's name in RabbitMQ's permissions. */
const DEFAULT_EXCHANGE: string = toWord("exchange", "amq.default");

/**
 * The subjects that the user's connections may publish to. A wildcard can include other virtual hosts, because a
 * consumer's name is one token. The namespace separates them, as it does for a JWT, so only the gateway may hold these
 * connections.
 */
export function permittedSubjects(
  { configure, write, read }: UserPermission,
  stream: string,
  bucket: string,
  namespace: TenantScope | undefined,
): readonly string[] {
  const { root = ROOT, keyPrefix = "", consumerPrefix = "" } = namespace ?? {};
  const keys = `$KV.${bucket}.${keyPrefix}`;
  return [
    "$SYS.REQ.USER.INFO",
    ...tokens("exchange", configure).map((exchange) => `${keys}x.${exchange}`),
    ...tokens("queue", configure).map((queue) => `${keys}q.${queue}`),
    ...tokens("exchange", write).flatMap((exchange) => {
      const subject = `${root}.${exchange === DEFAULT_EXCHANGE ? "_" : exchange}`;
      return exchange === "*" ? [`${root}.>`] : [subject, `${subject}.>`];
    }),
    ...tokens("queue", read).flatMap((queue) => {
      const consumer = `${stream}.${queue === "*" ? queue : fittedName(consumerPrefix + queue)}`;
      return [`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, `$JS.ACK.${consumer}.>`, `${root}.$txn.${queue}.>`];
    }),
    ...tokens("exchange", read).flatMap((source) => [
      ...tokens("queue", write).map((queue) => `${keys}b.${queue}.${source}.>`),
      ...tokens("exchange", write).map((exchange) => `${keys}e.${exchange}.${source}.>`),
    ]),
  ];
}

/** Adapts the checks of a NATS login to the subjects of {@link permittedSubjects}. */
export async function userPermissions(nats: Permissions, namespace: TenantScope | undefined): Promise<Permissions> {
  const { root = ROOT, keyPrefix = "", consumerPrefix = "" } = namespace ?? {};
  return {
    configure: (key) => nats.configure(keyPrefix + key),
    read: (queue) => nats.read(consumerPrefix + queue),
    publish: (filter) => nats.publish(filter),
    // The rights of a binding between the two: write to the destination, and read from the source.
    forward: (source, exchange) =>
      nats.configure(
        `${keyPrefix}e.${exchange || DEFAULT_EXCHANGE}.${toWord("exchange", toName(source)) || DEFAULT_EXCHANGE}.k`,
      ),
    mayReply: (await nats.publish(`${root}._.>`)) === undefined,
  };
}

function tokens(kind: Named, pattern: string): readonly string[] {
  const names = namesMatching(pattern) ?? [];
  return names === "all" ? ["*"] : names.map((name) => toWord(kind, name));
}
