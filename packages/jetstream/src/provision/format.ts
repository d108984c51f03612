/**
 * The one number that names the format of the stored records and the protocol between gateways. It stands in each
 * lease, and in the metadata of the bucket's stream, where it covers all virtual hosts and travels in backups.
 */

type Metadata = Readonly<Record<string, string>> | undefined;

/** Gateways serve together only if their numbers are equal. The Helm chart's gateway.yaml repeats it. */
export const FORMAT = 12;

/** The key of the metadata that names a stream's bucket. */
export const OWNER_BUCKET = "amqp-bucket";
/** Programs of formats 1 to 11 read no number. They take a bucket with this note for a foreign one, and print it. */
export const OWNER_NOTE = " (upgraded: this program is too old for it)";
const FORMAT_KEY = "amqp-format";

/** The format that a bucket has, or is being migrated to. Formats 1 to 11 have no number, and all count as 1. */
export function formatOf(metadata: Metadata): number {
  return Number.parseInt(metadata?.[FORMAT_KEY] ?? "1", 10);
}

/** Whether the bucket's migration to {@link FORMAT} is finished. */
export function isMigrated(metadata: Metadata): boolean {
  return metadata?.[FORMAT_KEY] === `${FORMAT}`;
}

/** The metadata of a bucket that is being migrated to {@link FORMAT}, or has it. */
export function withFormat(
  metadata: Metadata,
  bucket: string,
  { isFinished }: { readonly isFinished: boolean },
): Record<string, string> {
  return { ...metadata, [OWNER_BUCKET]: bucket + OWNER_NOTE, [FORMAT_KEY]: FORMAT + (isFinished ? "" : " unfinished") };
}

/** The refusal for a bucket of a higher format. */
export function laterFormat(label: string, metadata: Metadata): string | undefined {
  const format = formatOf(metadata);
  if (format <= FORMAT) return undefined;
  const remedy = "upgrade the program, or restore a backup from before the upgrade";
  return `${label} has format ${format}, and this program knows only format ${FORMAT}: ${remedy}`;
}
