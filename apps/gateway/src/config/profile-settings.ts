/** Reads the settings that only the RabbitMQ profile uses. */
import type { Gathered } from "./gather.ts";
import { bad, quoted, required } from "./values.ts";

const QUEUE_TYPES = ["classic", "quorum", "stream"] as const;

/** @throws BadSetting */
export function readProfileSettings(given: Gathered): {
  readonly defaultQueueType?: (typeof QUEUE_TYPES)[number];
  readonly shovelHosts?: readonly string[];
} {
  const { defaultQueueType: type } = given;
  const defaultQueueType = QUEUE_TYPES.find((each) => each === type?.text);
  if (type !== undefined && defaultQueueType === undefined)
    throw bad(type, `cannot be ${quoted(type)}`, { instead: `use ${QUEUE_TYPES.join(", ")}` });
  if (type !== undefined && !storesQueueType(given))
    throw bad(type, "needs AMQP_PROFILE=rabbitmq, and AMQP_AUTH=none or users", { instead: "unset it" });
  const hosts = required(given, "shovelHosts");
  const shovelHosts = hosts.text === "none" ? [] : hosts.text.toLowerCase().split(/\s*,\s*/);
  if (!shovelHosts.every((host) => /^(\*|([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?)$/.test(host)))
    throw bad(hosts, "is not a list of hosts", { instead: "write old.example:5671,10.0.0.7, or none" });
  return { ...(defaultQueueType && { defaultQueueType }), ...(!shovelHosts.includes("*") && { shovelHosts }) };
}

/** The virtual hosts of tenants are not known at the start. */
export function storesQueueType({ profile, auth }: Gathered): boolean {
  return profile?.text === "rabbitmq" && auth?.text !== "jwt" && auth?.text !== "nats";
}
