/** The rule for limits that clients have almost reached. */
import { describeClients, toClient } from "../clients.ts";
import { trouble } from "../troubles.ts";
import type { Finding } from "./finding.ts";
import type { Snapshot } from "./snapshot.ts";

const NEAR_RATIO = 0.8;
/** A smaller limit is meant to be used up, as by a pool. */
const MIN_LIMIT = 20;

const isNear = (count: number, limit: number = 0): boolean => limit >= MIN_LIMIT && count >= NEAR_RATIO * limit;

export function nearLimits({ vhost, connections, queues, gateways, limits, users }: Snapshot): readonly Finding[] {
  const findings: Finding[] = [];
  const add = (text: string, labels: Finding["labels"], more?: Partial<Finding>): void => {
    findings.push({ ...trouble("limit-near", text, labels), ...more, isHarm: true });
  };
  for (const connection of connections) {
    const { channels, channelMax, peer } = connection;
    if (!isNear(channels, channelMax)) continue;
    const client = toClient(connection);
    add(
      `The ${describeClients([client])} has opened ${channels} of its ${channelMax} channels.`,
      { vhost, client: client.name, limit: "channels" },
      {
        remedy: "Let the client close or reuse its channels. A restart frees them, and requeues their messages.",
        connection: { vhost, peer },
      },
    );
  }
  for (const [limit, { length }, max] of [
    ["connections", connections, limits.maxConnections],
    ["queues", queues, limits.maxQueues],
  ] as const)
    if (isNear(length, max)) add(`The vhost ${vhost} has ${length} of its ${max} ${limit}.`, { vhost, limit });
  for (const { user, limit, count, max } of users)
    if (isNear(count, max)) add(`The user ${user} has ${count} of its ${max} ${limit}.`, { user, limit });
  for (const { host, pid, openFiles = 0, maxFiles } of vhost === "/" ? gateways : [])
    if (isNear(openFiles, maxFiles))
      add(`The gateway on ${host} (process ${pid}) has opened ${openFiles} of its ${maxFiles} files and sockets.`, {
        host,
        limit: "files",
      });
  return findings;
}
