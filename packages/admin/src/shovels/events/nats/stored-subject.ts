/** Checks that a stream can hold a shovel's subject, because NATS accepts a consumer whose filter matches nothing. */
import type { StreamRequests } from "@amqp/jetstream";
import { intersects } from "@amqp/translator";

const TIMEOUT_MS = 1_000;
/** With one of these settings, a stream stores messages under further subjects. */
const RENAMING_SETTINGS = ["sources", "mirror", "subject_transform"];

/**
 * Rejects if the stream neither has nor can get a message on the subject. Resolves if NATS does not describe the
 * stream, which another account need not export.
 */
export async function checkStoredSubject(stream: StreamRequests, subject: string): Promise<void> {
  const { config } = (await stream.info(TIMEOUT_MS).catch(() => undefined)) ?? {};
  if (config === undefined || RENAMING_SETTINGS.some((key) => key in config)) return;
  if (config.subjects.some((each) => intersects(each, subject))) return;
  // Messages on a subject that the stream once had may still wait.
  if ((await stream.countSubjects(subject)) > 0) return;
  throw new Error(
    `the stream ${stream.name} stores ${config.subjects.join(", ")}, which src-subject ${subject} does not match`,
  );
}
