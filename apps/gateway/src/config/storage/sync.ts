/** The setting AMQP_SYNC. */

import type { SyncMode } from "@amqp/embedded-nats";
import type { Gathered } from "../sources/gather.ts";
import { bad, read, required } from "../sources/values.ts";

/** Only the system account can read a server's sync_interval. */
export const EXTERNAL_SYNC_WARNING: string =
  "AMQP_SYNC=always cannot configure or verify the servers of NATS_URL: " +
  "confirms survive a power cut only if each server has `jetstream { sync_interval: always }`";

/** @throws BadSetting */
export function readSync(given: Gathered, kind: "embedded" | "servers"): SyncMode {
  const mode = read(given, "sync") ?? (kind === "embedded" ? "confirm" : "interval");
  if (mode !== "confirm" || kind === "embedded") return mode;
  throw bad(required(given, "sync"), "cannot be confirm with NATS_URL", {
    instead: "use always, and set `jetstream { sync_interval: always }` on the server",
  });
}
