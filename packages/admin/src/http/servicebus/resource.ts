/**
 * Parses the path of an administration request. Queue and topic names may contain slashes, and all names are
 * case-insensitive.
 */
import { subscriptionPath } from "@amqp/servicebus";

export type Resource =
  | { readonly kind: "namespace" | "root" }
  | { readonly kind: "queues" | "topics" }
  /** All messages of the namespace, or all entities: only to be deleted. */
  | { readonly kind: "messages" | "everything" }
  /** The request that restores the entity file's state. */
  | { readonly kind: "reset" }
  | { readonly kind: "subscriptions"; readonly topic: string }
  | { readonly kind: "rules"; readonly topic: string; readonly subscription: string }
  | { readonly kind: "rule"; readonly topic: string; readonly subscription: string; readonly name: string }
  | { readonly kind: "subscription"; readonly topic: string; readonly path: string }
  | { readonly kind: "entity"; readonly path: string };

const SUBSCRIPTION = /^(.+)\/subscriptions(?:\/([^/]+)(?:\/rules(?:\/(.+))?)?)?$/i;
const RULES = /\/subscriptions\/[^/]+\/rules$/i;

/**
 * @param pathname a URL's path, still percent-encoded
 * @returns undefined if it names no resource
 */
export function toResource(pathname: string): Resource | undefined {
  let path: string;
  try {
    path = decodeURIComponent(pathname).replace(/^\/+|\/+$/g, "");
  } catch {
    return undefined; // an encoding that is none
  }
  const lower = path.toLowerCase();
  if (lower === "$namespaceinfo") return { kind: "namespace" };
  if (lower === "$resources/queues") return { kind: "queues" };
  if (lower === "$resources/topics") return { kind: "topics" };
  if (lower === "$messages") return { kind: "messages" };
  if (lower === "$entities") return { kind: "everything" };
  if (lower === "$reset") return { kind: "reset" };
  if (path === "") return { kind: "root" };
  const [, topic, subscription, name] = SUBSCRIPTION.exec(path) ?? [];
  if (topic === undefined) return { kind: "entity", path };
  if (subscription === undefined) return { kind: "subscriptions", topic };
  const own = subscriptionPath(topic, subscription);
  if (name !== undefined) return { kind: "rule", topic, subscription: own, name };
  return RULES.test(path) ? { kind: "rules", topic, subscription: own } : { kind: "subscription", topic, path: own };
}
