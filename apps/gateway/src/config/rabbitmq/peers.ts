/** Finds the settings with which RabbitMQ would form a cluster. Gateways form one only by sharing NATS servers. */
import { hostname } from "node:os";
import type { Given } from "../sources/gather.ts";
import type { Conf } from "./conf.ts";

const BACKEND = /^(cluster_formation\.peer_discovery_backend|autocluster\.backend|rabbitmq_clusterer\.config)$/;
/** The variable is that of Bitnami's image. */
const NODE = /^(cluster_formation\.classic_config\.nodes\.|RABBITMQ_CLUSTER_NODE_NAME$)/;

export const PEER_KEYS: RegExp = new RegExp(`${BACKEND.source}|${NODE.source}`);

/** Returns the first setting that names or discovers another node. */
export function findPeerSetting(conf: Conf): Given | undefined {
  const name = conf.get("RABBITMQ_NODENAME")?.text ?? "rabbit";
  const ownNames = name.includes("@") ? [name] : [`${name}@${hostname()}`, `${name}@${hostname().split(".")[0]}`];
  for (const [key, value] of conf) {
    if (BACKEND.test(key) && !/^((rabbit_peer_discovery_)?classic_config|classic|config)$/.test(value.text))
      return value;
    if (NODE.test(key) && !ownNames.includes(value.text)) return value;
  }
  return undefined;
}
