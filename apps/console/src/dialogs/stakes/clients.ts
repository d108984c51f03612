/** What is at stake when connections are closed, or when a user's access or a limit changes. */
import { type Connection, get, pathOf } from "../../api/api.ts";
import { plural } from "../../words.ts";
import type { Stake } from "../at-stake.ts";
import { countsOf, describeCount, heldIn, naming, queuesIn, shovelsWith } from "./shared.ts";

const CONNECTIONS = "connections?columns=id,vhost,user,channels,messages_unacknowledged";

async function connectionsOf(user: string, vhost: string | undefined): Promise<readonly Connection[]> {
  const all = await get<readonly Connection[]>(CONNECTIONS);
  return all.filter((each) => each.user === user && (vhost ?? each.vhost) === each.vhost);
}

async function closing(connections: readonly Connection[], vhost: string | undefined): Promise<Stake> {
  const ids = new Set<unknown>(connections.map(({ id }) => id));
  const exclusive = (await queuesIn(vhost)).filter(({ owner_pid_details: owner }) => ids.has(owner?.name));
  const held = heldIn(await countsOf(exclusive, vhost));
  const unacked = connections.reduce((sum, each) => sum + each.messages_unacknowledged, 0);
  return [
    `At present, this would close ${plural(connections.length, "connection")} with ${plural(unacked, "unacknowledged message")}.`,
    naming(`It would delete ${describeCount(held)} with these exclusive queues`, exclusive),
  ];
}

export async function connectionStake(name: string): Promise<Stake> {
  const connection = await get<Connection>(pathOf("connections", name));
  return await closing([connection], connection.vhost);
}

/** For the deletion of a user, or of its access to one virtual host. */
export async function revocationStake(user: string, vhost?: string): Promise<Stake> {
  const shovels = await shovelsWith((end) => end.user === user && (vhost ?? end.vhost) === end.vhost);
  return [...(await closing(await connectionsOf(user, vhost), vhost)), naming("These shovels would stop", shovels)];
}

/** For a change of a user's password, tags or rights, which closes no connection. */
export async function accessStake(user: string, vhost?: string): Promise<Stake> {
  const connections = await connectionsOf(user, vhost);
  const shovels = await shovelsWith((end) => end.user === user && (vhost ?? end.vhost) === end.vhost);
  return [
    `The user has ${plural(connections.length, "connection")}${vhost === undefined ? "" : ` to ${vhost}`}.`,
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
