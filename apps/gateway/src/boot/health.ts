/** Derives the options of the health watch from the configuration. */
import type { HealthOptions } from "@amqp/admin";
import { isLoopback } from "@amqp/util";
import { readExpectedGateways } from "../config/broker/expected-gateways.ts";
import type { Config, ConfigOnNats } from "../config/config.ts";
import { SETTINGS } from "../config/settings/settings.ts";
import { probeServers } from "../nats/reachability.ts";
import { servedCertificate } from "../tls/certificate.ts";
import { settingTroubles } from "./ignored-settings.ts";

export function healthOptions(config: ConfigOnNats): HealthOptions {
  const { stream, bucket, streamReplicas, queueTroubleAfterMs, nats, tls, management } = config;
  const isDefault =
    config.isQueueTroubleAfterSet !== true &&
    queueTroubleAfterMs === 1000 * Number(SETTINGS.queueTroubleAfter.fallback);
  return {
    port: config.port ?? tls?.port,
    stream,
    bucket,
    streamReplicas,
    natsHeaders: config.natsHeaders,
    storeDir: nats.storeDir,
    queueTroubleAfterMs: isDefault ? undefined : queueTroubleAfterMs,
    acceptsRemotePasswords: isReachableRemotely(config) && !config.oauth?.isExclusive,
    importedUsers: config.importedUsers,
    get settingTroubles() {
      return settingTroubles(config);
    },
    probeServers: (timeoutMs) => probeServers(nats, timeoutMs),
    readExpectedGateways: () => readExpectedGateways(config),
    servedCertificates: () =>
      [tls, management?.tls].flatMap((files) => {
        const certificate = files && servedCertificate(files);
        return files && certificate ? [{ file: files.cert.path, certificate }] : [];
      }),
  };
}

function isReachableRemotely({ host, management, trustedProxies }: Config): boolean {
  const isProxied = trustedProxies.length > 0 || management?.url !== undefined;
  return isProxied || !isLoopback(host) || !isLoopback(management?.host ?? host);
}
