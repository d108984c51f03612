/** What is at stake when connections are closed, or when a user's access or a limit changes. */
import { type Connection, type Consumer, get, pathOf } from "../../api/api.ts";
import { plural } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
import { afterQueues } from "./routes.ts";
import {
  type CountedQueue,
  countsOf,
  type DeclaredQueue,
  describeCount,
  heldIn,
  naming,
  queuesIn,
  shovelsWith,
} from "./shared.ts";

const CONNECTIONS = "connections?columns=id,name,vhost,user,channels,messages_unacknowledged";

async function connectionsOf(user: string, vhost: string | undefined): Promise<readonly Connection[]> {
  const all = await get<readonly Connection[]>(CONNECTIONS);
  return all.filter((each) => each.user === user && (vhost ?? each.vhost) === each.vhost);
}

/** The auto-delete queues that have consumers only on these connections. */
async function abandonedBy(
  connections: readonly Connection[],
  queues: readonly DeclaredQueue[],
): Promise<readonly CountedQueue[]> {
  const names = new Set(connections.map(({ name }) => name));
  const abandoned = [...new Set(connections.map(({ vhost }) => vhost))].map(async (vhost) => {
    const candidates = queues.filter((each) => each.vhost === vhost && each.auto_delete && !each.owner_pid_details);
    if (candidates.length === 0) return [];
    const all = await get<readonly Consumer[]>(`${pathOf("consumers", vhost)}?columns=queue,channel_details`);
    const leaving = new Map<string, number>();
    for (const { queue, channel_details: channel } of all)
      if (names.has(channel.connection_name)) leaving.set(queue.name, (leaving.get(queue.name) ?? 0) + 1);
    const used = candidates.filter(({ name }) => leaving.has(name));
    // A user may not see the consumers of other users, but the queue's own count includes them.
    return (await countsOf(used, vhost)).filter(({ name, consumers }) => consumers <= (leaving.get(name) ?? 0));
  });
  return (await Promise.all(abandoned)).flat();
}

async function closing(connections: readonly Connection[], vhost: string | undefined): Promise<Stake> {
  const ids = new Set<unknown>(connections.map(({ id }) => id));
  const queues = await queuesIn(vhost);
  const exclusive = queues.filter(({ owner_pid_details: owner }) => ids.has(owner?.name));
  const [owned, abandoned] = await Promise.all([countsOf(exclusive, vhost), abandonedBy(connections, queues)]);
  const unacked = connections.reduce((sum, each) => sum + each.messages_unacknowledged, 0);
  return [
    `At present, this would close ${plural(connections.length, "connection")} with ${plural(unacked, "unacknowledged message")}.`,
    naming(`It would delete ${describeCount(heldIn(owned))} with these exclusive queues`, exclusive),
    naming(`It would delete ${describeCount(heldIn(abandoned))} with these auto-delete queues`, abandoned),
    ...(await afterQueues([...exclusive, ...abandoned])),
  ];
}

export async function connectionStake(name: string): Promise<Stake> {
  const connection = await get<Connection>(pathOf("connections", name));
  return await closing([connection], connection.vhost);
}

/** An administrator can lock itself out. */
async function ownLogin(user: string): Promise<Line> {
  return (await get<{ readonly name: string }>("whoami")).name === user && "You are logged in as this user.";
}

function shovelsOf(user: string, vhost: string | undefined): Promise<readonly { readonly name: string }[]> {
  return shovelsWith((end) => end.user === user && (vhost ?? end.vhost) === end.vhost);
}

/** For the deletion of a user, or of its access to one virtual host. */
export async function revocationStake(user: string, vhost?: string): Promise<Stake> {
  const [closed, own, shovels, granted] = await Promise.all([
    connectionsOf(user, vhost).then((connections) => closing(connections, vhost)),
    ownLogin(user),
    shovelsOf(user, vhost),
    vhost === undefined ? get<readonly { readonly vhost: string }[]>(pathOf("users", user, "permissions")) : [],
  ]);
  return [
    ...closed,
    own,
    naming("These shovels would stop", shovels),
    naming(
      "It would delete the user's access to these virtual hosts",
      granted.map((each) => ({ name: each.vhost })),
    ),
  ];
}

/** For a change of a user's password, tags or rights, which closes no connection. */
export async function accessStake(user: string, vhost?: string): Promise<Stake> {
  const [connections, own, shovels] = await Promise.all([
    connectionsOf(user, vhost),
    ownLogin(user),
    shovelsOf(user, vhost),
  ]);
  return [
    `The user has ${plural(connections.length, "connection")}${vhost === undefined ? "" : ` to ${vhost}`}.`,
    own,
    naming("These shovels use its login", shovels),
  ];
}

/** Counts what the limit of that name restricts. */
export async function limitStake(kind: "user" | "vhost", owner: string, limit: string): Promise<Stake> {
  if (limit === "max-queues") return [`${owner} has ${plural((await queuesIn(owner)).length, "queue")}.`];
  const own = (await get<readonly Connection[]>(CONNECTIONS)).filter((each) => each[kind] === owner);
  const channels = own.reduce((sum, each) => sum + each.channels, 0);
  return [`${owner} has ${limit === "max-channels" ? plural(channels, "channel") : plural(own.length, "connection")}.`];
}
