/**
 * Imports definitions in two phases: a plan marks each item as new, present or refused, and the declarations run only
 * if none is refused. It needs only `Management`, so any front end can use it.
 */

import { isPlacementKey } from "@amqp/core";
import { isRefusal, textIn } from "@amqp/core/ports";
import type { JsonObject, Management, Preview, Users } from "@amqp/protocols";
import type { EntityDefinitions } from "@amqp/servicebus";
import { forEachConcurrently, OBJECT_COST, Slices } from "@amqp/util";
import { type Overflow, watchOverflow } from "../actions/overflow.ts";
import { flagChange, hasFlag } from "../vhosts/flags.ts";
import { initialMetadata } from "../vhosts/initial-metadata.ts";
import { fromVhostLimits } from "../vhosts/limits.ts";
import { lackOfReplicatedRoom, lackOfRoom, type NamespaceLimits } from "../vhosts/quota.ts";
import { planEntities } from "./entities.ts";
import type { Definitions, QueueDefinition } from "./format.ts";
import { isOutlet, planOutlets } from "./outlets.ts";
import { isFederationKey, planParameters } from "./parameters.ts";
import { type Applied, Policies } from "./policies.ts";
import { metadataIn, planSettings, protectsFromDeletion, toStep } from "./settings.ts";
import { problemsOf, type Step } from "./step.ts";
import { planUsers } from "./users.ts";

export interface Plan {
  /** The steps run in the order of these fields, because a binding needs its exchange and its queue. */
  readonly settings: readonly Step[];
  readonly exchanges: readonly Step[];
  readonly queues: readonly Step[];
  readonly bindings: readonly Step[];
  readonly users: readonly Step[];
  /** A shovel starts at once, and would declare its queues without their arguments. */
  readonly parameters: readonly Step[];
  /** Service Bus entities, in two phases: the second has those that need another entity. */
  readonly entities: readonly (readonly Step[])[];
  /** The virtual hosts that get policies, with the definitions of those. */
  readonly policies: readonly {
    readonly management: Management;
    readonly added: readonly JsonObject[];
    readonly where: string;
  }[];
  /** Why the import cannot run, one line each; empty if it can. */
  readonly problems: readonly string[];
  /** Notes on items that behave differently here or are left out. */
  readonly notes: readonly string[];
}

/** Declarations are sent concurrently because the leader batches those of one queue. */
const MAX_CONCURRENT_DECLARATIONS = 64;

/**
 * @param manage opens a virtual host; undefined: there can be none of that name
 * @param createsVhosts under the RabbitMQ profile, the gateways will serve the file's virtual hosts
 * @param hasShovels the gateways' mode of authentication allows shovels
 * @param serviceBus undefined if the broker has no Service Bus
 */
export async function planImport(
  definitions: Definitions,
  manage: (vhost: string) => Promise<Management | undefined>,
  createsVhosts = false,
  store?: Users,
  limits: NamespaceLimits = {},
  hasShovels = true,
  serviceBus?: EntityDefinitions,
): Promise<Plan> {
  const problems: string[] = [];
  const steps: Record<"settings" | "exchanges" | "queues" | "bindings", Step[]> = {
    settings: [],
    exchanges: [],
    queues: [],
    bindings: [],
  };
  const outlets: Step[] = [];
  const changed: Plan["policies"][number][] = [];
  const { exchanges, queues, bindings } = definitions;
  const names = [...exchanges, ...queues].map(({ name }) => name);
  const root = await manage("/");
  const isLive = root?.settings !== undefined;
  const policies = await Policies.read(isLive ? [] : definitions.policies, names, problems);
  const vhosts = vhostsIn(definitions, isLive);
  for (const vhost of vhosts) {
    const management = vhost === "/" ? root : await manage(vhost);
    if (management === undefined) {
      problems.push(
        `vhost ${vhost}: the gateways do not serve it: import it under another name, or add it to AMQP_VHOSTS (1 to 63 characters A-Z a-z 0-9 _ -)`,
      );
      continue;
    }
    const where = vhost === "/" ? "" : ` in vhost ${vhost}`;
    const here = <T extends { readonly vhost: string }>(all: readonly T[]): T[] =>
      all.filter((one) => one.vhost === vhost);
    if (isLive && createsVhosts && vhost !== "/")
      steps.settings.push(
        toStep(
          root,
          `vhost ${vhost}`,
          { part: "vhosts", add: vhost },
          { isPresent: root.settings.vhosts.includes(vhost) },
        ),
      );
    if (isLive && protectsFromDeletion(definitions, vhost)) {
      const isPresent = hasFlag(root, vhost, "deletion-protection");
      const change = flagChange(vhost, "deletion-protection", true);
      steps.settings.push(toStep(root, `deletion protection of vhost ${vhost}`, change, { isPresent }));
    }
    const { settings } = management;
    const own = metadataIn(definitions, vhost);
    const merge =
      typeof own === "string" || !isLive
        ? own
        : { ...initialMetadata(vhost, settings?.metadata, root.settings?.metadata), ...own };
    if (settings !== undefined) append(steps.settings, planSettings(definitions, vhost, management, settings, merge));
    const added = here([...definitions.policies, ...definitions.operatorPolicies]).map(({ definition }) => definition);
    if (settings !== undefined && added.length > 0) changed.push({ management, added, where });
    const metadata = typeof merge === "string" || !isLive ? {} : merge;
    const typed = here(queues).map((queue) => (isLive ? withDefaultType(queue, metadata.defaultQueueType) : queue));
    const topology = { exchanges: here(exchanges), queues: typed, bindings: here(bindings) };
    const planned = await planTopology(topology, management, policies, where);
    const { maxQueues = -1 } = { ...settings?.metadata, ...metadata };
    problems.push(...exceededLimits(planned, management, limits, maxQueues).map((text) => `vhost ${vhost}: ${text}`));
    append(steps.exchanges, planned.exchanges);
    append(steps.queues, planned.queues);
    append(steps.bindings, planned.bindings);
    append(outlets, planOutlets(here(definitions.parameters), management));
  }
  const types = steps.queues.flatMap(({ state, durableType }) => (state === "new" ? (durableType ?? []) : []));
  const lack = root && (await lackOfReplicatedRoom(root, types));
  if (lack !== undefined) problems.push(lack);
  const { steps: users, notes } = await planUsers(definitions, store);
  const others = { ...definitions, parameters: definitions.parameters.filter((each) => !isOutlet(each)) };
  const { steps: ofRoot, notes: leftOut } = planParameters(others, root, hasShovels);
  const parameters = [...outlets, ...ofRoot];
  const { phases: entities, notes: ofEntities } = await planEntities(definitions.servicebus_entities, serviceBus);
  append(problems, [...Object.values(steps).flat(), ...users, ...parameters, ...entities.flat()].flatMap(problemsOf));
  if (!isLive) append(problems, vhostProblemsWithoutProfile(definitions));
  return {
    ...steps,
    users,
    parameters,
    entities,
    policies: changed,
    problems,
    notes: [...notes, ...leftOut, ...ofEntities, ...notesOn(definitions, vhosts, isLive)],
  };
}

/** Spreading a long list into `push` overflows the stack. */
function append<T>(list: T[], items: readonly T[]): void {
  for (const item of items) list.push(item);
}

function exceededLimits(
  plan: Pick<Plan, "exchanges" | "queues" | "bindings">,
  management: Management,
  limits: NamespaceLimits,
  maxQueues: number,
): readonly string[] {
  const countNew = (kind: keyof typeof plan): number => plan[kind].filter(({ state }) => state === "new").length;
  const lacks = (["exchanges", "queues", "bindings"] as const).flatMap(
    (kind) => lackOfRoom(management, limits, kind, countNew(kind)) ?? [],
  );
  const added = countNew("queues");
  if (maxQueues >= 0 && added > 0 && management.size.queues + added > maxQueues)
    lacks.push(`${added} more queues would exceed its max-queues of ${maxQueues}`);
  return lacks;
}

function vhostProblemsWithoutProfile(definitions: Definitions): readonly string[] {
  return vhostsIn(definitions, /* isLive */ true).flatMap((vhost) => {
    const metadata = metadataIn(definitions, vhost);
    if (typeof metadata === "string") return `vhost ${vhost}: ${metadata}`;
    if (fromVhostLimits(metadata) === undefined) return [];
    return `vhost ${vhost}: its limits need AMQP_PROFILE=rabbitmq: set it, or remove them from the file`;
  });
}

/** Returns the plan's phases in the order in which they run. */
export function phasesOf(plan: Plan): readonly (readonly Step[])[] {
  return [plan.settings, plan.exchanges, plan.queues, plan.bindings, plan.users, plan.parameters, ...plan.entities];
}

/** Counts the items that the plan creates, replaces, and leaves as they are. */
export function countChanges(plan: Plan): Readonly<Record<"created" | "replaced" | "present", number>> {
  const steps = phasesOf(plan).flat();
  const changes = steps.filter(({ state }) => state === "new");
  const replaced = changes.filter(({ replaces }) => replaces).length;
  return { created: changes.length - replaced, replaced, present: steps.length - changes.length };
}

/** `isLive`: under the RabbitMQ profile, which also stores policies and virtual hosts. */
export function vhostsIn(definitions: Definitions, isLive: boolean): readonly string[] {
  const { exchanges, queues, bindings, policies, operatorPolicies, vhosts, parameters } = definitions;
  const settings = isLive
    ? [...policies, ...operatorPolicies, ...parameters, ...vhosts.map(({ name }) => ({ vhost: name }))]
    : parameters.filter(isOutlet);
  return [...new Set([...exchanges, ...queues, ...bindings, ...settings].map(({ vhost }) => vhost))];
}

/** The plan is made before the file's default queue type is stored. */
function withDefaultType(queue: QueueDefinition, defaultType: string | undefined): QueueDefinition {
  const type = queue.type || (queue.durable && !queue.auto_delete && defaultType);
  return type ? { ...queue, arguments: { "x-queue-type": type, ...queue.arguments } } : queue;
}

/**
 * Declares the new items. Resolves to the refusals, which occur only if the broker has changed since the plan.
 * `overflowed` is told of each queue whose messages exceed the length limit of a new policy.
 */
export async function runImport(
  plan: Plan,
  done: (steps: number, made: Step | undefined) => void,
  overflowed?: (overflow: Overflow) => void,
): Promise<readonly string[]> {
  const isWatched = overflowed !== undefined && plan.settings.some(({ state }) => state === "new");
  const watches = await Promise.all(
    (isWatched ? plan.policies : []).map(async ({ management, added, where }) => ({
      where,
      read: await watchOverflow(management, added),
    })),
  );
  const refused: string[] = [];
  let finished = 0;
  for (const steps of phasesOf(plan)) {
    const missing = steps.filter(({ state }) => state === "new");
    await forEachConcurrently(missing, MAX_CONCURRENT_DECLARATIONS, async (step) => {
      const refusal = await step.run();
      if (refusal !== undefined) refused.push(`${step.name}: ${textIn(refusal, step.vhost ?? "/")}`);
      finished += 1;
      done(finished, refusal === undefined ? step : undefined);
    });
    // Later steps depend on these.
    if (refused.length > 0) break;
  }
  for (const { where, read } of watches)
    for (const overflow of await read()) overflowed?.({ ...overflow, queue: `${overflow.queue}${where}` });
  return refused;
}

/** Plans the exchanges, queues and bindings of one virtual host. `where` ends the name of each step. */
async function planTopology(
  { exchanges, queues, bindings }: Pick<Definitions, "exchanges" | "queues" | "bindings">,
  management: Management,
  policies: Policies,
  where: string,
): Promise<Pick<Plan, "exchanges" | "queues" | "bindings">> {
  const previewer = await management.preview();
  const routedAs = (type: string, args: JsonObject): string =>
    type === "x-delayed-message" ? String(args["x-delayed-type"]) : type;
  const types = new Map(management.exchanges().map(({ name, kind, arguments: args }) => [name, routedAs(kind, args)]));
  for (const { name, type, arguments: args } of exchanges) types.set(name, routedAs(type, args));
  const names = new Set(
    [...(await management.queues({ allowUncounted: true })).items, ...queues].map(({ name }) => name),
  );
  const slices = new Slices();
  const plan = <T>(items: readonly T[], step: (item: T) => Step): Promise<Step[]> =>
    slices.map(items, step, OBJECT_COST);
  return {
    exchanges: await plan(exchanges, ({ vhost, name, type, ...definition }) => {
      const applied = policies.ofExchange(vhost, name, definition.arguments);
      const declaration = {
        type,
        durable: definition.durable,
        autoDelete: definition.auto_delete,
        internal: definition.internal,
        arguments: definition.arguments,
        policy: applied.arguments,
      };
      return {
        name: `exchange ${name}${where}`,
        details: `, ${type}${formatArguments(definition.arguments, applied)}`,
        state: toState(previewer.exchange(name, declaration), vhost, applied),
        vhost,
        run: () => management.declareExchange(name, declaration),
      };
    }),
    queues: await plan(queues, ({ vhost, name, ...definition }) => {
      const applied = policies.ofQueue(vhost, name, definition.arguments);
      const declaration = {
        durable: definition.durable,
        autoDelete: definition.auto_delete,
        arguments: definition.arguments,
        policy: applied.arguments,
      };
      return {
        name: `queue ${name}${where}`,
        details: formatArguments(definition.arguments, applied),
        state: toState(previewer.queue(name, declaration), vhost, applied),
        vhost,
        durableType: definition.durable ? String(definition.arguments["x-queue-type"] ?? "classic") : undefined,
        run: async () => {
          const made = await management.declareQueue(name, declaration);
          return isRefusal(made) ? made : undefined;
        },
      };
    }),
    bindings: await plan(bindings, (definition) => {
      const { source, destination, routing_key: key, arguments: args } = definition;
      const name = `binding ${source} → ${destination}${key === "" ? "" : `, key ${key}`}${where}`;
      const binding = { exchange: source, queue: destination, key, arguments: args };
      const type = types.get(source);
      const { destination_type: to } = definition;
      const between = { source, destination, key, arguments: args };
      const state = (): Step["state"] => {
        if (to !== "queue" && to !== "exchange") return { refused: `destination_type is ${to}: use queue or exchange` };
        if (to === "exchange" && management.settings === undefined)
          return {
            refused:
              "exchange-to-exchange bindings are not implemented; bind the queue to each exchange, or set AMQP_PROFILE=rabbitmq",
          };
        if (source === "")
          return { refused: "the default exchange reaches a queue only by its name: remove the binding" };
        if (type === undefined) return { refused: `there is no exchange ${source}, here or in the file` };
        if (!(to === "queue" ? names : types).has(destination))
          return { refused: `there is no ${to} ${destination}, here or in the file` };
        return toState(
          to === "queue" ? previewer.binding(binding, type) : previewer.exchangeBinding(between, type),
          definition.vhost,
        );
      };
      const run: Step["run"] = () => (to === "queue" ? management.bind(binding) : management.bindExchange(between));
      return { name, details: formatArguments(args), state: state(), vhost: definition.vhost, run };
    }),
  };
}

/** A refused argument that the declaration lacks came from the policy. */
function toState(
  preview: Preview,
  vhost: string,
  { policy, arguments: applied }: Applied = { arguments: {} },
): Step["state"] {
  if (!isRefusal(preview)) return preview;
  const isPolicy = preview.argument !== undefined && Object.hasOwn(applied, preview.argument);
  const text = textIn(preview, vhost);
  return { refused: isPolicy ? `policy ${policy}: ${text}` : text };
}

/** Formats the declared arguments, and those that a policy adds. */
function formatArguments(args: JsonObject, { policy, arguments: applied }: Applied = { arguments: {} }): string {
  const list = (all: JsonObject): string =>
    Object.entries(all)
      .map(([name, value]) => `${name}=${typeof value === "object" ? JSON.stringify(value) : String(value)}`)
      .join(" ");
  const own = Object.keys(args).length === 0 ? "" : `, ${list(args)}`;
  return Object.keys(applied).length === 0 ? own : `${own}, by policy ${policy}: ${list(applied)}`;
}

function notesOn(definitions: Definitions, vhosts: readonly string[], isLive: boolean): readonly string[] {
  const { others, policies, operatorPolicies } = definitions;
  const notes = [...others].map(([what, count]) => `left out: ${what} (${count})`);
  for (const { name, definition } of [...policies, ...operatorPolicies]) {
    const unused = Object.keys(definition).filter((key) => isPlacementKey(key) || isFederationKey(key));
    if (unused.length > 0) notes.push(`without effect: ${unused.join(", ")} of policy ${name}`);
  }
  if (isLive) return notes;
  if (operatorPolicies.length > 0) notes.push(`left out: operator_policy parameters (${operatorPolicies.length})`);
  for (const { name } of definitions.vhosts) {
    const metadata = metadataIn(definitions, name);
    if (typeof metadata === "object" && (metadata.defaultQueueType ?? "classic") !== "classic")
      notes.push(`left out: the default queue type of vhost ${name}, which needs AMQP_PROFILE=rabbitmq`);
    if (name !== "/" && !vhosts.includes(name)) notes.push(`left out: the empty vhost ${name}`);
  }
  if (policies.length > 0)
    notes.push("policies apply only to the queues and exchanges in this file: those declared later need arguments");
  const named = vhosts.filter((vhost) => vhost !== "/");
  if (named.length > 0)
    notes.push(`to let clients use these vhosts, start the gateways with AMQP_VHOSTS=${named.join(",")}`);
  return notes;
}
