/** What would not work here, or cannot move as it is, by a snapshot of a running RabbitMQ. */
import { parseShovel, urisOf } from "../../shovels/definition.ts";
import { SHOVEL } from "../../shovels/store.ts";
import type { Definitions, ParameterDefinition } from "../definitions/format.ts";
import type { LiveQueue, Snapshot } from "./rabbitmq.ts";

export interface Finding {
  /** `refused` stops the import. `unavailable` does not work here. `stays` is not moved. `changes` is moved with a difference. */
  readonly kind: "refused" | "unavailable" | "stays" | "changes";
  readonly text: string;
}

/** Plugins whose function is here, or is not needed here. */
const COVERED_PLUGINS =
  /^rabbitmq_(management(_agent)?|web_dispatch|prometheus|amqp1_0|shovel(_\w+)?|consistent_hash_exchange|delayed_message_exchange|peer_discovery_\w+)$/;
const PLUGIN_ADVICE: readonly (readonly [RegExp, string])[] = [
  [/federation/, "federation is not available: use shovels"],
  [/mqtt/, "MQTT is not available"],
  [/stomp/, "STOMP is not available"],
  [/stream/, "the stream protocol is not available: read stream queues over AMQP"],
  [/auth_backend/, "its logins are not available: use stored users, or AMQP_AUTH=jwt or nats"],
];
const MECHANISMS = ["PLAIN", "AMQPLAIN"];

/** Why the queue's messages are not moved; undefined if they are. */
export function whyItStays({ name, type, exclusive, auto_delete: autoDelete }: LiveQueue): string | undefined {
  if (type === "stream") return "a stream is declared empty here, because a copy would have other offsets";
  if (exclusive === true) return "an exclusive queue belongs to its connection";
  if (autoDelete === true) return "consuming an auto-delete queue would delete it";
  if (name.startsWith("amq.")) return "the server named it, so its client declares a new one";
  return type === undefined || type === "classic" || type === "quorum" ? undefined : `its type is ${type}`;
}

/** A shovel that connects somewhere would do so from both brokers. One that cannot be read is left to the import to refuse. */
export function isRemoteShovel({ component, value }: ParameterDefinition): boolean {
  try {
    return component === SHOVEL && urisOf(parseShovel(value)).some(({ host }) => host !== "");
  } catch {
    return false;
  }
}

export function labelOf({ vhost, name }: Pick<LiveQueue, "vhost" | "name">): string {
  return `${name} in vhost ${vhost}`;
}

/** Whether the user has permissions in the virtual host. Those of a user of another backend are unknown, and assumed. */
export function mayRead({ users, permissions }: Definitions, user: string | undefined, vhost: string): boolean {
  return (
    !users.some(({ name }) => name === user) || permissions.some((each) => each.user === user && each.vhost === vhost)
  );
}

/** `user` reads the queues over AMQP. */
export function findingsIn(
  { definitions, queues, plugins, connections }: Snapshot,
  user: string | undefined,
): readonly Finding[] {
  const findings: Finding[] = [];
  const add = (kind: Finding["kind"], text: string): unknown => findings.push({ kind, text });
  if (plugins.length === 0)
    add("unavailable", "RabbitMQ reports no plugins while its statistics are off: check them yourself");
  for (const plugin of plugins.filter((name) => !COVERED_PLUGINS.test(name)))
    add(
      "unavailable",
      `plugin ${plugin}: ${PLUGIN_ADVICE.find(([names]) => names.test(plugin))?.[1] ?? "it is not available"}`,
    );
  const unserved = connections.flatMap(({ protocol = "AMQP", auth_mechanism: mechanism }) => {
    if (!protocol.includes("AMQP") && !protocol.startsWith("Direct")) return `speak ${protocol}`;
    return protocol.includes("AMQP") && mechanism && !MECHANISMS.includes(mechanism) ? `log in with ${mechanism}` : [];
  });
  for (const what of new Set(unserved))
    add("unavailable", `connections that ${what} (${unserved.filter((each) => each === what).length})`);
  for (const exchange of definitions.exchanges.filter(({ type }) => type === "x-delayed-message"))
    add("stays", `exchange ${labelOf(exchange)}: its delayed messages move only when they are due`);
  const movable = queues.filter((queue) => whyItStays(queue) === undefined);
  for (const vhost of new Set(movable.map((queue) => queue.vhost)))
    if (!mayRead(definitions, user, vhost))
      add("stays", `vhost ${vhost}: grant ${user} the right to read its queues on RabbitMQ`);
  for (const queue of queues) {
    const name = `queue ${labelOf(queue)}`;
    const reason = whyItStays(queue);
    const ttl = queue.arguments?.["x-message-ttl"] ?? queue.effective_policy_definition?.["message-ttl"];
    if (reason !== undefined) add("stays", `${name}: ${reason}`);
    else if (queue.consumers) add("stays", `${name}: ${consumersRemedy(queue.consumers)}`);
    if (reason === undefined && ttl !== undefined) add("changes", `${name}: its messages' time to live starts again`);
  }
  if (movable.length > 0) add("changes", "a message's own expiration starts again when it is moved");
  return findings;
}

export function consumersRemedy(consumers: number): string {
  return `it has consumers on RabbitMQ (${consumers}): move them first, or pass --force`;
}
