/** Finds the exchange and routing key that clients see for a stored message. */
import { fromSubject } from "@amqp/translator";

/**
 * Returns the address of the message's origin, or else that of its subject. The gateway stores a message on an
 * exchange's subject only with the key of its origin. An origin with another key, or of another virtual host, is
 * therefore a header that a NATS publisher has copied from an earlier message, and is ignored.
 */
export function shownAddress(
  subject: string,
  origin: string | undefined,
  root: string,
): ReturnType<typeof fromSubject> {
  const original = origin === undefined ? undefined : fromSubject(origin, root);
  const isQueueSubject = subject.startsWith("._.", root.length);
  if (original !== undefined && isQueueSubject) return original;
  const stored = fromSubject(subject, root);
  if (original === undefined) return stored;
  return stored === undefined || stored.routingKey === original.routingKey ? original : stored;
}
