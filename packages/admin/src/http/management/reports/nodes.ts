/** The gateways as RabbitMQ's nodes. A figure that is not measured is absent. */
import { hostname } from "node:os";
import type { GatewayReport } from "@amqp/core/ports";
import type { Session } from "../sessions.ts";

type Process = Pick<GatewayReport, "host" | "pid">;

export type NodeNames = (gateway: Process) => string;

/**
 * A gateway is `rabbit@HOST`, as monitors expect. Further processes on that host are `rabbit-2@HOST` and so on, in the
 * order of their start, so the set of names survives restarts. `gateways` begins with those of `/`, which every process
 * has open.
 */
function nameNodes(gateways: readonly GatewayReport[]): NodeNames {
  return ({ host, pid }) => {
    const alike = gateways.filter((each) => shortName(each.host) === shortName(host));
    const processes = [...new Set(alike.map((each) => `${each.pid} ${each.host}`))];
    const place = processes.indexOf(`${pid} ${host}`);
    return `rabbit${place > 0 ? `-${place + 1}` : ""}@${shortName(host)}`;
  };
}

function shortName(host: string): string {
  return host.replace(/\..*/, "");
}

/** `others` are the gateways of `vhost`, or of several virtual hosts. */
export async function nodeNamesOf(
  session: Session,
  others: readonly GatewayReport[],
  vhost?: string,
): Promise<NodeNames> {
  const items = vhost === "/" ? [] : (await (await session.root()).inspector.gateways()).items;
  return nameNodes([...items.toSorted(compareStarts), ...others.toSorted(compareStarts)]);
}

export function ownNode(names: NodeNames): string {
  return names({ host: hostname(), pid: process.pid });
}

/** The node names of a virtual host's gateways. */
export interface VhostNodes {
  /** The gateway that leads the topology. */
  readonly leader: string | undefined;
  readonly byId: ReadonlyMap<string | undefined, string>;
}

export async function nodesOf(session: Session, vhost: string): Promise<VhostNodes> {
  const { inspector } = await (vhost === "/" ? session.root() : session.manage(vhost));
  const { items } = await inspector.gateways();
  const nodeName = await nodeNamesOf(session, items, vhost);
  const leader = items.find(({ leads }) => leads);
  return { leader: leader && nodeName(leader), byId: new Map(items.map((each) => [each.id, nodeName(each)])) };
}

function compareStarts(a: GatewayReport, b: GatewayReport): number {
  return a.startedAt - b.startedAt || a.pid - b.pid;
}

/** The fields that monitors read. `diskFree`: the bytes that the message stream can still take, if a limit is known. */
export function resourcesOf(
  { memoryLimit, openFiles, maxFiles, isFull }: GatewayReport,
  diskFree: number | undefined,
): object {
  return {
    mem_limit: memoryLimit,
    // No use of memory blocks publishers.
    mem_alarm: false,
    disk_free: diskFree,
    disk_free_alarm: isFull,
    fd_used: openFiles,
    fd_total: maxFiles,
  };
}
