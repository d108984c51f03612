/** What is at stake when a queue, an exchange, a binding, an outlet or a virtual host is deleted. */
import { type Binding, type Connection, type Exchange, get, type Outlet, pathOf, type Queue } from "../../api/api.ts";
import { messages, plural } from "../../words.ts";
import type { Stake } from "../at-stake.ts";
import { afterBindings, afterQueues, bindingsTo, countBindingsFrom, delayedFor } from "./routes.ts";
import { countsOf, heldIn, naming, queuesIn, settingOf, shovelsWith, wouldDelete } from "./shared.ts";

const NONE_DELAYED = { messages: 0, complete: true };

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
  const [queue, routes, queues, shovels] = await Promise.all([
    get<Queue>(path),
    afterQueues([{ vhost, name }]),
    queuesIn(vhost),
    shovelsWith((end) => end.vhost === vhost && end.queue === name),
  ]);
  const delayed = mayDelay && queue.type === "quorum" ? await delayedFor(path) : NONE_DELAYED;
  const held = heldIn([queue]);
  const sources = queues.filter(
    (each) => settingOf(each, "dead-letter-exchange") === "" && settingOf(each, "dead-letter-routing-key") === name,
  );
  return [
    wouldDelete(held === null ? null : held + delayed.messages, delayed.complete),
    queue.consumers > 0 && `It would cancel ${plural(queue.consumers, "consumer")}.`,
    naming("These queues may lose their dead letters, which can arrive here", sources),
    ...routes,
    naming("These shovels use it", shovels),
  ];
}

export async function exchangeStake(vhost: string, name: string): Promise<Stake> {
  const path = pathOf("exchanges", vhost, name);
  const [{ type }, outgoing, incoming] = await Promise.all([
    get<Exchange>(path),
    countBindingsFrom(vhost, name),
    bindingsTo(vhost, name),
  ]);
  const delayed = type === "x-delayed-message" ? await delayedFor(path) : undefined;
  return [
    `It has ${plural(outgoing + incoming.length, "binding")}.`,
    delayed && wouldDelete(delayed.messages, delayed.complete),
    ...(await afterBindings(vhost, incoming, { exchange: name })),
  ];
}

export async function bindingStake(vhost: string, binding: Binding): Promise<Stake> {
  const { source, destination, destination_type: type } = binding;
  const [exchange, total, between, routes] = await Promise.all([
    get<Exchange>(pathOf("exchanges", vhost, source)),
    countBindingsFrom(vhost, source),
    get<readonly Binding[]>(pathOf("bindings", vhost, "e", source, type.charAt(0), destination)),
    afterBindings(vhost, [binding]),
  ]);
  const isLast = total === 1 && !exchange.auto_delete && exchange.alternate_exchange === undefined;
  return [
    `The ${type} would keep ${plural(Math.max(0, between.length - 1), "other binding")} to this exchange.`,
    isLast && "This is the exchange's last binding, so it would route to no queue.",
    ...routes,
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
