/** Translates the rich authorization requests of a token (RFC 9396) into scopes, as RabbitMQ's OAuth 2 plugin does. */
import { matchesWildcard } from "./scopes.ts";

const RIGHTS: readonly string[] = ["configure", "write", "read"];
const TAGS: readonly string[] = ["administrator", "monitoring", "management", "policymaker"];

/**
 * The scopes of those entries in the claim `authorization_details` that have this type and name this resource server.
 */
export function scopesOfDetails(details: unknown, type: string, serverId: string): readonly string[] {
  if (!Array.isArray(details)) return [];
  return details.flatMap((entry: Readonly<Record<string, unknown>> | null) => {
    if (entry?.type !== type) return [];
    const paths = textsOf(entry.locations).flatMap((location) => pathOf(location, serverId) ?? []);
    const actions = paths.length === 0 ? [] : textsOf(entry.actions);
    return [
      ...TAGS.filter((tag) => actions.includes(tag)).map((tag) => `tag:${tag}`),
      ...RIGHTS.filter((right) => actions.includes(right)).flatMap((right) => paths.map((path) => `${right}:${path}`)),
    ].map((scope) => `${serverId}.${scope}`);
  });
}

/**
 * Turns `cluster:A/vhost:B/queue:C` into `B/C/*`. Undefined if the location is in another cluster, or has two different
 * names.
 */
function pathOf(location: string, serverId: string): string | undefined {
  const attributes = new Map<string | undefined, string>();
  for (const part of location.split("/")) {
    const [key, value] = part.split(":").filter((word) => word !== "");
    if (value !== undefined) attributes.set(key, value);
  }
  const [cluster, queue, exchange] = ["cluster", "queue", "exchange"].map((key) => attributes.get(key));
  if (cluster === undefined || !matchesWildcard(cluster, serverId)) return undefined;
  if (queue !== undefined && exchange !== undefined && queue !== exchange) return undefined;
  return [attributes.get("vhost"), queue ?? exchange, attributes.get("routing-key")]
    .map((each) => each ?? "*")
    .join("/");
}

function textsOf(value: unknown): readonly string[] {
  return [value].flat().filter((each) => typeof each === "string");
}
