/** Reads the settings that only the RabbitMQ profile uses. */

import { hasTenants } from "@amqp/admin/util";
import type { Gathered } from "../sources/gather.ts";
import { bad, profileHas, read, required } from "../sources/values.ts";

/** @throws BadSetting */
export function readProfileSettings(given: Gathered): {
  readonly defaultQueueType?: "classic" | "quorum" | "stream";
  readonly shovelHosts?: readonly string[];
} {
  const { defaultQueueType: type } = given;
  const defaultQueueType = read(given, "defaultQueueType");
  if (type !== undefined && !storesQueueType(given))
    throw bad(type, "needs AMQP_PROFILE=rabbitmq, and AMQP_AUTH=none or users", { instead: "unset it" });
  const hosts = required(given, "shovelHosts");
  const shovelHosts = hosts.text === "none" ? [] : hosts.text.toLowerCase().split(/\s*,\s*/);
  if (!shovelHosts.every((host) => /^(\*|([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?)$/.test(host)))
    throw bad(hosts, "is not a list of hosts", { instead: "write old.example:5671,10.0.0.7, or none" });
  return { ...(defaultQueueType && { defaultQueueType }), ...(!shovelHosts.includes("*") && { shovelHosts }) };
}

/** The virtual hosts of tenants are not known at the start. */
export function storesQueueType(given: Gathered): boolean {
  return profileHas(given, "default-queue-type") && !hasTenants(given.auth?.text);
}
