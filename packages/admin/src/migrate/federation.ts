/** Finds the queues that RabbitMQ fills by federation from this broker. To move their messages would repeat them. */
import type { ManagedBroker } from "@amqp/broker/managed";
import type { Definitions, ParameterDefinition, PolicyDefinition } from "../definitions/format.ts";
import { withVirtualHosts } from "../definitions/virtual-hosts.ts";
import type { LiveQueue } from "./rabbitmq.ts";
import { labelOf } from "./report.ts";

/** The upstreams whose links are connected here. An address would not tell, behind proxies and load balancers. */
export function connectedUpstreams(broker: ManagedBroker): Promise<readonly string[]> {
  return withVirtualHosts(broker, async (manage) => {
    const names: string[] = [];
    for (const vhost of await broker.virtualHosts())
      for (const { clientProperties } of (await (await manage(vhost))?.inspector.connections())?.items ?? [])
        names.push(
          ...(/^Federation link \(upstream: (.+), policy: /.exec(`${clientProperties.connection_name}`)?.slice(1) ??
            []),
        );
    return names;
  });
}

export function ownUpstreams({ parameters }: Definitions, names: ReadonlySet<string>): readonly ParameterDefinition[] {
  return parameters.filter(({ component, name }) => component === "federation-upstream" && names.has(name));
}

/**
 * Sets `fedFromHere`. When in doubt it is set: any set of upstreams counts, as does a policy that another one
 * overrides.
 */
export function withFederation(
  queues: readonly LiveQueue[],
  all: Definitions,
  names: ReadonlySet<string>,
): readonly LiveQueue[] {
  const upstreams = ownUpstreams(all, names);
  const policies = all.policies.filter(({ vhost, definition }) =>
    upstreams.some(
      (each) =>
        each.vhost === vhost &&
        (definition["federation-upstream"] === each.name || "federation-upstream-set" in definition),
    ),
  );
  const bySource = Map.groupBy(all.bindings, ({ vhost, source }) => labelOf({ vhost, name: source }));
  const reasons = new Map<string, string>();
  for (const policy of policies) {
    for (const queue of queues.filter((each) => applies(policy, "queues", each)))
      reasons.set(
        labelOf(queue),
        `RabbitMQ federates it from here: when its subscribers have moved, delete the policy ${policy.name}`,
      );
    const sources = all.bindings.map(({ vhost, source }) => ({ vhost, name: source }));
    // The set grows while it is walked.
    const reached = new Set(sources.filter((each) => applies(policy, "exchanges", each)).map(labelOf));
    for (const exchange of reached)
      for (const { vhost, destination: name, destination_type: type } of bySource.get(exchange) ?? []) {
        if (type === "exchange") reached.add(labelOf({ vhost, name }));
        else
          reasons.set(
            labelOf({ vhost, name }),
            `it receives messages on both brokers, because the policy ${policy.name} federates its exchange, so handled messages would come again: ` +
              "pause its publishers, purge the copy that nobody reads, and federate the queue instead",
          );
      }
  }
  return queues.map((queue) => ({ ...queue, fedFromHere: reasons.get(labelOf(queue)) }));
}

function applies(policy: PolicyDefinition, kind: "queues" | "exchanges", { vhost, name }: LiveQueue): boolean {
  if (policy.vhost !== vhost || !(policy["apply-to"] === "all" || policy["apply-to"].endsWith(kind))) return false;
  try {
    return new RegExp(policy.pattern).test(name);
  } catch {
    // Only Erlang can read the pattern.
    return true;
  }
}
