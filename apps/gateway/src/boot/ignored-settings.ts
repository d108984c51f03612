/** Stops the start, or raises health warnings, for those settings of RabbitMQ that it is not safe to ignore. */
import { existsSync } from "node:fs";
import { bucketFolder, type Trouble, trouble } from "@amqp/admin";
import { CLUSTER_REMEDY, joinMarkerOf } from "@amqp/admin/rabbitmq-plugins";
import { BootError } from "@amqp/util";
import type { Config, ConfigOnNats } from "../config/config.ts";

const SEPARATE =
  "is for a cluster, but a gateway on its embedded server is a separate broker, whose messages reach no other node";

/**
 * Refuses to create a broker from the settings of a cluster. An existing one must start, because it may hold messages.
 * @throws BootError
 */
export function checkPeers({ peerSetting, nats, bucket }: Config, warn: (text: string) => void): void {
  if (peerSetting === undefined || nats.kind !== "embedded") return;
  const fault = `${peerSetting.from} ${SEPARATE}`;
  if (!existsSync(bucketFolder(nats.dataDir, bucket))) throw new BootError(fault, CLUSTER_REMEDY);
  warn(`${fault}: ${CLUSTER_REMEDY}`);
}

function findJoin({ controlSocket, nats, isSingleNode }: ConfigOnNats): string | undefined {
  const isAlone = controlSocket !== undefined && nats.storeDir !== undefined && isSingleNode !== true;
  return isAlone && existsSync(joinMarkerOf(controlSocket)) ? "the command rabbitmqctl join_cluster" : undefined;
}

export function settingTroubles(config: ConfigOnNats): readonly Trouble[] {
  const { peerSetting, ignoredSettings = [] } = config;
  const intent = peerSetting?.from ?? findJoin(config);
  const troubles: Trouble[] = intent ? [trouble("separate-broker", `${intent} ${SEPARATE}`)] : [];
  // One Erlang term can stand for several keys.
  for (const [from, { risk, remedy }] of new Map(ignoredSettings.map((each) => [each.from, each])))
    troubles.push({ ...trouble("setting-ignored", `${from} has no effect: ${risk}`, { setting: from }), remedy });
  return troubles;
}
