/** What is at stake when a queue, an exchange, a binding, an outlet or a virtual host is deleted. */
import {
  type Binding,
  type Connection,
  type Delayed,
  type Exchange,
  get,
  type Outlet,
  type Page,
  pathOf,
  type Queue,
} from "../../api/api.ts";
import { getVisible } from "../../api/changes.ts";
import { messages, plural } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
import { countsOf, type DeclaredQueue, heldIn, naming, queuesIn, shovelsWith, wouldDelete } from "./shared.ts";

const NONE_DELAYED = { messages: 0, complete: true };

/** A user may delete an object whose delayed messages it may not read. */
function delayedFor(path: string): Promise<Pick<Delayed, "messages" | "complete">> {
  return get<Delayed>(`${path}/delayed`).catch(() => ({ messages: 0, complete: false }));
}

function settingOf({ arguments: args, effective_policy_definition: policy }: DeclaredQueue, key: string): unknown {
  return args[`x-${key}`] ?? policy[key];
}

/** Names the auto-delete exchanges that have no bindings but these, which lead to one queue or exchange. */
async function lastBindings(vhost: string, bindings: readonly Binding[]): Promise<Line> {
  const incoming = bindings.filter(({ source }) => source !== "");
  if (incoming.length === 0) return false;
  const exchanges = await get<readonly Exchange[]>(`${pathOf("exchanges", vhost)}?columns=name,auto_delete`);
  const ending = exchanges.map(async ({ name, auto_delete: autoDelete }) => {
    const own = autoDelete ? incoming.filter(({ source }) => source === name).length : 0;
    if (own === 0) return [];
    const all = await get<Page<Binding>>(`${pathOf("exchanges", vhost, name)}/bindings/source?page=1&page_size=1`);
    return all.total_count === own ? [{ name }] : [];
  });
  return naming(
    "These auto-delete exchanges would be deleted with their last binding",
    (await Promise.all(ending)).flat(),
  );
}

/** `mayDelay` is as for {@link queueStake}. */
export async function purgeStake(path: string, mayDelay: boolean): Promise<Stake> {
  const { type, messages_ready: ready, messages_unacknowledged: held } = await get<Queue>(path);
  const { messages: delayed, complete } = mayDelay && type === "quorum" ? await delayedFor(path) : NONE_DELAYED;
  return [
    wouldDelete(ready),
    held > 0 && `Consumers keep ${plural(held, "unacknowledged message")}.`,
    delayed > 0 &&
      `It would leave ${complete ? "" : "at least "}${messages(delayed)} waiting for a retry or a delivery time.`,
  ];
}

/** `mayDelay`: the broker has the profile in which a quorum queue delays its retries. */
export async function queueStake(vhost: string, name: string, mayDelay: boolean): Promise<Stake> {
  const path = pathOf("queues", vhost, name);
  const [queue, bindings, queues, shovels] = await Promise.all([
    get<Queue>(path),
    get<readonly Binding[]>(`${path}/bindings`),
    queuesIn(vhost),
    shovelsWith((end) => end.vhost === vhost && end.queue === name),
  ]);
  const delayed = mayDelay && queue.type === "quorum" ? await delayedFor(path) : NONE_DELAYED;
  const held = heldIn([queue]);
  const sources = queues.filter((each) => {
    const [exchange, key] = [settingOf(each, "dead-letter-exchange"), settingOf(each, "dead-letter-routing-key")];
    if (exchange === "") return key === name;
    return each.name !== name && bindings.some(({ source }) => source === exchange);
  });
  return [
    wouldDelete(held === null ? null : held + delayed.messages, delayed.complete),
    queue.consumers > 0 && `It would cancel ${plural(queue.consumers, "consumer")}.`,
    naming("These queues may lose their dead letters, which can arrive here", sources),
    await lastBindings(vhost, bindings),
    naming("These shovels use it", shovels),
  ];
}

export async function exchangeStake(vhost: string, name: string): Promise<Stake> {
  const path = pathOf("exchanges", vhost, name);
  const [{ type }, outgoing, incoming, queues, exchanges, outlets, shovels] = await Promise.all([
    get<Exchange>(path),
    get<Page<Binding>>(`${path}/bindings/source?page=1&page_size=1`),
    get<readonly Binding[]>(`${path}/bindings/destination`),
    queuesIn(vhost),
    get<readonly Exchange[]>(`${pathOf("exchanges", vhost)}?columns=name,alternate_exchange`),
    getVisible<Outlet>(pathOf("outlets", vhost)),
    shovelsWith((end) => end.vhost === vhost && end.exchange === name),
  ]);
  const delayed = type === "x-delayed-message" ? await delayedFor(path) : undefined;
  const sources = queues.filter((each) => settingOf(each, "dead-letter-exchange") === name);
  return [
    `It has ${plural(outgoing.total_count + incoming.length, "binding")}.`,
    delayed && wouldDelete(delayed.messages, delayed.complete),
    naming("These queues dead-letter into it, and would lose their dead letters", sources),
    await lastBindings(
      vhost,
      incoming.filter(({ source }) => source !== name),
    ),
    naming(
      "It is the alternate exchange of",
      exchanges.filter((each) => each.alternate_exchange === name),
    ),
    naming(
      "These outlets would get no more messages",
      outlets.filter(({ exchange }) => exchange === name),
    ),
    naming("These shovels use it", shovels),
  ];
}

export async function bindingStake(
  vhost: string,
  { source, destination, destination_type: type }: Binding,
): Promise<Stake> {
  const path = pathOf("exchanges", vhost, source);
  const [exchange, { total_count: total }, between, queues] = await Promise.all([
    get<Exchange>(path),
    get<Page<Binding>>(`${path}/bindings/source?page=1&page_size=1`),
    get<readonly Binding[]>(pathOf("bindings", vhost, "e", source, type.charAt(0), destination)),
    queuesIn(vhost),
  ]);
  const { messages: delayed, complete } = exchange.type === "x-delayed-message" ? await delayedFor(path) : NONE_DELAYED;
  const isUnrouted = exchange.alternate_exchange === undefined;
  return [
    `The ${type} would keep ${plural(Math.max(0, between.length - 1), "other binding")} to this exchange.`,
    total === 1 &&
      exchange.auto_delete &&
      `The auto-delete exchange ${source} would be deleted with this last binding.`,
    total === 1 &&
      !exchange.auto_delete &&
      isUnrouted &&
      "This is the exchange's last binding, so it would route to no queue.",
    (delayed > 0 || !complete) &&
      `The exchange holds ${complete ? "" : "at least "}${plural(delayed, "delayed message")}. Those that match no binding when they are due will be dropped.`,
    isUnrouted &&
      naming(
        "These queues dead-letter into the exchange, and may lose the dead letters that match no binding",
        queues.filter((each) => settingOf(each, "dead-letter-exchange") === source),
      ),
  ];
}

export async function outletStake(vhost: string, name: string): Promise<Stake> {
  const outlet = (await get<readonly Outlet[]>(pathOf("outlets", vhost))).find((each) => each.name === name);
  const { messages_ready: ready = null, messages_unacknowledged: held = null, state } = outlet ?? {};
  return [
    wouldDelete(ready === null || held === null ? null : ready + held),
    state === "read" && "An application reads it.",
  ];
}

export async function vhostStake(vhost: string): Promise<Stake> {
  const [queues, outlets, exchanges, connections, ownShovels, shovels, policies, operatorPolicies, granted] =
    await Promise.all([
      queuesIn(vhost),
      get<readonly Outlet[]>(pathOf("outlets", vhost)),
      get<readonly Exchange[]>(`${pathOf("exchanges", vhost)}?columns=name,type`),
      get<readonly Connection[]>(`${pathOf("vhosts", vhost, "connections")}?columns=name`),
      get<readonly { readonly name: string }[]>(pathOf("shovels", vhost)),
      shovelsWith((end) => end.vhost === vhost),
      get<readonly { readonly name: string }[]>(pathOf("policies", vhost)),
      get<readonly { readonly name: string }[]>(pathOf("operator-policies", vhost)),
      get<readonly { readonly user: string }[]>(pathOf("vhosts", vhost, "permissions")),
    ]);
  const unread = outlets.reduce(
    (sum, each) => sum + (each.messages_ready ?? 0) + (each.messages_unacknowledged ?? 0),
    0,
  );
  const held = heldIn(await countsOf(queues, vhost));
  const delaying = exchanges.filter(({ type }) => type === "x-delayed-message");
  const quorum = queues.filter(({ type }) => type === "quorum");
  return [
    wouldDelete(held === null ? null : held + unread, /* isComplete */ delaying.length + quorum.length === 0),
    `It has ${plural(queues.length, "queue")} and ${plural(connections.length, "connection")}.`,
    naming("The delayed messages of these exchanges would be deleted too", delaying),
    naming("The messages that wait for a retry or a delivery time in these queues would be deleted too", quorum),
    naming("It would delete these shovels", ownShovels),
    naming("It would delete these outlets", outlets),
    naming("It would delete these policies", [...policies, ...operatorPolicies]),
    naming(
      "It would delete the access of these users",
      granted.map(({ user }) => ({ name: user })),
    ),
    naming("These shovels use it", shovels),
  ];
}
