// The folder /etc/rabbitmq of the container image, for gateways that run with the image's defaults outside a container.
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../owned.ts";

const SOURCE = join(import.meta.dirname, "../../../deploy/docker/10-defaults.conf");

/** The content of the image's conf.d/10-defaults.conf. */
export const IMAGE_DEFAULTS_TEXT: string = readFileSync(SOURCE, "utf8");

/** Adds the image's own files to `folder`, and returns it as the value of ETC_RABBITMQ. */
export function etcRabbitMq(folder: string = temporaryFolder("etc-rabbitmq")): string {
  cpSync(SOURCE, join(folder, "conf.d/10-defaults.conf"));
  return folder;
}
