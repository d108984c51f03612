/**
 * Recognises the limits of NATS in errors, and names their settings.
 *
 * Errors are matched by the server's text, which survives the RPC between gateways; the error code does not. Released
 * gateways send the gateway's own two texts below in the same way, so these are a wire format and must not change.
 */

export const UNMATCHED_TAGS: RegExp = /tags not matched/;

export const TOO_LARGE_FOR_NATS = "is too large for NATS";
export const exceedsAccount = (setting: string): string => `exceeds ${setting} of the NATS account`;

const LIMITS: readonly (readonly [text: RegExp, setting: string])[] = [
  [/maximum consumers limit reached/, "max_consumers of the stream or account"],
  [/maximum number of streams reached/, "max_streams of the account"],
  [/resource limits exceeded for account/, "max_file of the account"],
  [new RegExp(exceedsAccount("max_streams")), "max_streams of the account"],
  [new RegExp(exceedsAccount("(max_file|disk_max_stream_bytes)")), "the storage of the account"],
  [UNMATCHED_TAGS, "server_tags of the servers"],
  [/insufficient storage resources/, "max_file_store of the server, or max_file of the account"],
  [/insufficient resources/, "max_file_store or limits.max_ha_assets of the server, or max_file of the account"],
  [/system limit reached/, "limits.max_ha_assets of the server"],
  [/maximum bytes exceeded/, "max_bytes of the stream or bucket"],
  [/exceeds account limit max stream bytes/, "disk_max_stream_bytes of the account"],
  [/atomic publish batch is too large: \d+/, "limits.batch.max_msgs of the server"],
  [new RegExp(`(request|reply) ${TOO_LARGE_FOR_NATS}`), "max_payload"],
];

/** The setting of the limit that an error's message reports, with the server's words; undefined for other errors. */
export function limitIn(message: string): string | undefined {
  for (const [text, setting] of LIMITS) {
    const found = text.exec(message);
    if (found !== null) return `${setting} (${found[0]})`;
  }
  return undefined;
}
