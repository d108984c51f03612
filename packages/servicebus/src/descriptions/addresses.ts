// Names of entities in addresses and in JetStream. Clients write `queue`, `/queue` or `amqps://host:port/queue`, in any
// case.

/** The part of an entity that an address names. */
export type Part = "entity" | "management";

export interface EntityAddress {
  /**
   * The entity in lower case, without slashes at its ends: `queue`, `queue/$deadletterqueue`,
   * `topic/subscriptions/name`.
   */
  readonly path: string;
  readonly part: Part;
}

const MANAGEMENT = "$management";

export function parseAddress(address: string): EntityAddress {
  const path = pathOf(address);
  if (path === MANAGEMENT) return { path: "", part: "management" };
  if (!path.endsWith(`/${MANAGEMENT}`)) return { path, part: "entity" };
  return { path: path.slice(0, -MANAGEMENT.length - 1), part: "management" };
}

/** The path of a URL, or of an address without scheme and host. */
export function pathOf(address: string): string {
  return address
    .replace(/^[a-z][a-z0-9+.-]*:\/\/[^/]*/i, "")
    .replace(/^\/+|\/+$/g, "")
    .toLowerCase();
}

/**
 * An entity's path within a namespace: `run-1:orders`. The default namespace has no name, and no entity's name has a
 * colon.
 */
export function inNamespace(namespace: string, path: string): string {
  return namespace === "" ? path : `${namespace}:${path}`;
}

export function namespaceOf(path: string): string {
  return path.slice(0, Math.max(0, path.indexOf(":")));
}

/** The path as clients write it, who see only their own namespace. */
export function withoutNamespace(path: string): string {
  return path.slice(path.indexOf(":") + 1);
}

const SUBSCRIPTIONS = "/Subscriptions/";

/** The path of a subscription, as Azure Service Bus writes it. */
export function subscriptionPath(topic: string, name: string): string {
  return `${topic}${SUBSCRIPTIONS}${name}`;
}

/** The topic of a subscription, and its own name; undefined for the path of anything else. */
export function splitSubscription(path: string): readonly [topic: string, name: string] | undefined {
  const at = path.toLowerCase().lastIndexOf(SUBSCRIPTIONS.toLowerCase());
  return at < 0 ? undefined : [path.slice(0, at), path.slice(at + SUBSCRIPTIONS.length)];
}

/** The queue or topic that a lower-case path belongs to. */
export function topLevelOf(path: string): string {
  return path.replace(/\/(?:subscriptions(?:\/.*)?|\$.*)$/s, "");
}

/** Starts the name of each temporary queue and topic of a JMS client. */
export const TEMPORARY_PREFIX = "jms-temporary-";

/** Appended to an entity's token for its transfer dead-letter queue. No subscription's token ends so. */
export const TRANSFER_SUFFIX = "$dlq$transfer";

/** An entity as one token of a subject, and in the name of a consumer. */
export function tokenOf(path: string): string {
  return (splitSubscription(path) ?? [path]).map(encode).join("$");
}

/** The entity's token in a subject below `root`. */
export function tokenIn(root: string, subject: string): string {
  return subject.slice(root.length + 1).split(".", 1)[0] ?? "";
}

function encode(name: string): string {
  let token = "";
  for (const octet of Buffer.from(name.toLowerCase())) {
    const character = String.fromCharCode(octet);
    token += /[a-z0-9_-]/.test(character) ? character : `=${octet.toString(16).padStart(2, "0").toUpperCase()}`;
  }
  return token;
}

/** The path, in lower case, whose token that is. */
export function pathFromToken(token: string): string {
  const [entity = "", subscription] = token.split("$").map((part) => decodeURIComponent(part.replaceAll("=", "%")));
  return subscription === undefined ? entity : subscriptionPath(entity, subscription).toLowerCase();
}
