/**
 * The profile decides whether RabbitMQ features beyond HIP-1326 are served. It is the same on all gateways of a bucket.
 */

import { type Exchange, type NamespaceRecords, queueSettings, type Topology, toQueueSettings } from "@amqp/topology";
import { checkKind, type ExchangeKind, type Fault, isRoutedKind, toName } from "@amqp/translator";
import { type Profile, serves } from "./behaviours.ts";
import { readArguments } from "./difference.ts";
import { SHOVEL_COMPONENTS } from "./records/shovels.ts";

export type { Profile };

/** The headers exchanges that RabbitMQ predeclares. */
export const HEADERS_EXCHANGES: ReadonlySet<string> = new Set(["amq.headers", "amq.match"]);

/** Returns the exchange type if the profile has it. */
export function checkExchangeKind(kind: string, profile: Profile | undefined): ExchangeKind | Fault {
  if (!serves(profile, "routed-bindings")) return checkKind(kind);
  return isRoutedKind(kind) ? kind : checkKind(kind, "direct, fanout, topic, headers or x-consistent-hash");
}

/**
 * The type of an exchange that holds messages back, and then routes them as the type in its argument `x-delayed-type`
 * does.
 */
export const DELAYED_KIND = "x-delayed-message";

/** The type by which a delayed exchange routes; undefined for any other exchange. `args` are canonical. */
export function delayedTypeOf(args: string): string | undefined {
  const [, type] = (args.includes("x-delayed-type") && readArguments(args).get("x-delayed-type")) || [];
  return typeof type === "string" ? type : undefined;
}

/** The type as clients declare it. The record has the type by which the exchange routes. */
export function declaredKind({ kind, arguments: args }: Pick<Exchange, "kind" | "arguments">): string {
  return delayedTypeOf(args) === undefined ? kind : DELAYED_KIND;
}

/** This gateway's settings do not fit the other gateways or the stored records. */
export class SettingsMismatch extends Error {
  override readonly name: string = "SettingsMismatch";
}

/** Describes a record, of any virtual host, that only the RabbitMQ profile honours. */
export function findProfileRecord(topology: Topology): string | undefined {
  for (const [vhost, records] of [["/", topology] as const, ...topology.tenants()]) {
    const found = findIn(records);
    if (found !== undefined) return `${found} in vhost '${toName(vhost)}'`;
  }
  return undefined;
}

/** Refuses records that a gateway without the profile cannot serve. @throws SettingsMismatch */
export function refuseProfileRecords(topology: Topology): void {
  const needed = findProfileRecord(topology);
  if (needed !== undefined)
    throw new SettingsMismatch(
      `${needed} needs AMQP_PROFILE=rabbitmq: set it, and delete such records before you turn it off`,
    );
}

function findIn(records: NamespaceRecords): string | undefined {
  const { policies, operatorPolicies, vhosts, metadata, parameters } = records.settings();
  const [stored] = [...policies, ...operatorPolicies];
  if (stored !== undefined) return `policy '${stored.name}'`;
  if (vhosts.length > 0) return `the entry for the created vhost '${vhosts[0]}'`;
  if ((metadata.defaultQueueType ?? "classic") !== "classic") return "the default queue type";
  if (Math.max(metadata.maxConnections ?? -1, metadata.maxQueues ?? -1) >= 0) return "a limit";
  const shovel = parameters?.find(({ component }) => SHOVEL_COMPONENTS.includes(component));
  if (shovel !== undefined) return `shovel '${shovel.name}'`;
  for (const exchange of records.exchanges())
    if (isRoutedKind(exchange.kind) || declaredKind(exchange) === DELAYED_KIND)
      return `exchange '${toName(exchange.name)}'`;
  const [routed] = records.routed.all();
  if (routed !== undefined)
    return `the binding from exchange '${toName(routed.source)}' to ${routed.destinationType} '${toName(routed.destination)}'`;
  for (const { name, type, level, policy } of records.queues()) {
    if (type === "stream") return `stream queue '${toName(name)}'`;
    if (level !== undefined) return `queue '${toName(level.queue)}', which has used priorities,`;
    const settings = toQueueSettings(policy);
    // `overflow` has no effect without a limit.
    if (queueSettings().some(([field, { isInHip }]) => !isInHip && field !== "overflow" && field in settings))
      return `queue '${toName(name)}'`;
  }
  return undefined;
}
