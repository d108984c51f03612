/**
 * Keeps the image's data on a volume that is mounted where RabbitMQ's image has its own. RabbitMQ's files there stay
 * untouched.
 */
import { accessSync, constants, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { BadSetting, type Gathered } from "../sources/gather.ts";
import { read } from "../sources/values.ts";

/** The Dockerfile's value of AMQP_DATA_DIR. */
const OWN_VOLUME = "/data";
/** The inner one first: where both are mounted, it is the one that holds RabbitMQ's messages. */
const RABBITMQ_VOLUMES = ["/var/lib/rabbitmq/mnesia", "/var/lib/rabbitmq"];
const SUBFOLDER = "amqp-gateway";
/** The source of the volume that an engine creates for the Dockerfile's VOLUME, if the user mounts nothing there. */
const ANONYMOUS_VOLUME = /\/[\da-f]{64}(\/_data)?$/;

/** Changes nothing outside the image. @throws BadSetting */
export function withRabbitMqVolume(given: Gathered, warnings: string[] = []): Gathered {
  const { dataDir, natsUrl } = given;
  const isImageDefault = dataDir?.text === OWN_VOLUME && dataDir.from === "AMQP_DATA_DIR";
  if (!read(given, "imageDefaults") || !isImageDefault || natsUrl !== undefined) return given;
  const mounts = readMounts();
  const volume = RABBITMQ_VOLUMES.find((path) => mounts.has(path));
  if (volume === undefined) return given;
  const folder = join(volume, SUBFOLDER);
  const source = mounts.get(OWN_VOLUME);
  const hasOwnVolume = source !== undefined && !ANONYMOUS_VOLUME.test(source);
  if (hasData(OWN_VOLUME) || (hasOwnVolume && !hasData(folder))) {
    warnings.push(`${volume} is not used, because the data is in ${OWN_VOLUME}`);
    return given;
  }
  try {
    accessSync(existsSync(folder) ? folder : volume, constants.W_OK);
  } catch {
    throw new BadSetting(
      `the user ${process.getuid?.()} cannot write to ${volume}: give that user the mounted folder, mount a named volume, or use the image's tag rabbitmq`,
    );
  }
  return { ...given, dataDir: { text: folder, from: `the volume at ${volume}` } };
}

function hasData(folder: string): boolean {
  return existsSync(join(folder, "jetstream"));
}

/** Each mount point, with the path of its source within the source's file system. */
function readMounts(): ReadonlyMap<string, string> {
  const table = "/proc/self/mountinfo";
  const rows = existsSync(table) ? readFileSync(table, "utf8").split("\n") : [];
  return new Map(rows.map((row) => row.split(" ")).map(([, , , source = "", target = ""]) => [target, source]));
}
