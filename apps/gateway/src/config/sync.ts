/** The setting AMQP_SYNC. */
import type { Given } from "./gather.ts";
import { bad, quoted } from "./values.ts";

/**
 * When the store is synced to disk. `confirm`: by the gateway, before it confirms a persistent message. `always`: by nats-server, at
 * every write. `interval`: by nats-server, every two minutes.
 */
export type SyncMode = "confirm" | "interval" | "always";

/** Only the system account can read a server's sync_interval. */
export const EXTERNAL_SYNC_WARNING: string =
  "AMQP_SYNC=always cannot configure or verify the servers of NATS_URL: " +
  "confirms survive a power cut only if each server has `jetstream { sync_interval: always }`";

/** @throws BadSetting */
export function readSync(given: Given | undefined, kind: "embedded" | "servers"): SyncMode {
  if (given === undefined) return kind === "embedded" ? "confirm" : "interval";
  if (given.text === "interval" || given.text === "always") return given.text;
  if (given.text !== "confirm")
    throw bad(given, `cannot be ${quoted(given)}`, { instead: "use confirm, always or interval" });
  if (kind === "embedded") return given.text;
  throw bad(given, "cannot be confirm with NATS_URL", {
    instead: "use always, and set `jetstream { sync_interval: always }` on the server",
  });
}
