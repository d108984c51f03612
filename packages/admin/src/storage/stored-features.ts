/**
 * The features that a broker stores with its data, as metadata of the bucket's stream. Unlike a key of the bucket,
 * metadata can be written while the storage is full, and read before the embedded server starts, whose own settings
 * depend on the profile.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Profile } from "@amqp/broker";

export type Metadata = Readonly<Record<string, string>>;

export interface StoredFeatures {
  readonly profile?: Profile | undefined;
  /** `open`: the emulator's key was enough. `protected`: the gateway had keys or logins. */
  readonly serviceBus?: "open" | "protected" | "off" | undefined;
  /** AMQP_SERVICEBUS_EXCHANGES. A gateway with another value would unbind the topics. */
  readonly exchanges?: readonly string[] | "*" | undefined;
  /** AMQP_NATS_HEADERS of the last gateway that had the setting. */
  readonly natsHeaders?: readonly string[] | undefined;
  /** The gateway that started last requires the logins of stored users, of which there may be none yet. */
  readonly hasUsers?: true | undefined;
}

const METADATA_KEY = "amqp-features";
/** In formats 1 to 6, this empty file marks a data folder with the RabbitMQ profile. */
export const PROFILE_FILE = "rabbitmq.profile";

export function featuresIn(metadata: Metadata | undefined): StoredFeatures {
  return JSON.parse(metadata?.[METADATA_KEY] ?? "{}");
}

export function withFeatures(metadata: Metadata | undefined, changes: StoredFeatures): Metadata {
  return { ...metadata, [METADATA_KEY]: JSON.stringify({ ...featuresIn(metadata), ...changes }) };
}

/** Returns the folder in which the embedded server keeps the bucket. */
export function bucketFolder(dataDir: string, bucket: string): string {
  return join(dataDir, "jetstream", "$G", "streams", `KV_${bucket}`);
}

/** The profile of the embedded server's data, whether that server runs or not. */
export function profileInFolder(dataDir: string, bucket: string): Profile | undefined {
  if (existsSync(join(dataDir, PROFILE_FILE))) return "rabbitmq";
  try {
    const file = join(bucketFolder(dataDir, bucket), "meta.inf");
    return featuresIn(JSON.parse(readFileSync(file, "utf8")).metadata).profile;
  } catch {
    // The start also asks the running server.
    return undefined;
  }
}
