/** The parts of `check` that the command and the management API share, and the check of a running gateway. */
import type { GatewayReport } from "@amqp/broker/internal";
import type { Config, ConfigOnNats } from "../config/config.ts";
import { checkNats, type Finding, type Note } from "../nats/check.ts";
import { connectNats } from "../nats/nats.ts";
import { createErrorLog } from "../telemetry/log.ts";
import { expiryWarning, readCertificate } from "../tls/certificate.ts";

const CONNECT_TIMEOUT_MS = 5_000;
/** deploy/prometheus/alerts.yml has the same two values. */
const SMALL_CLUSTER_QUEUES = 1_000;
const WARNING_RATIO = 0.8;

type ListGateways = () => Promise<readonly GatewayReport[]>;

/** Resolves to the command's findings for the settings of a running gateway. */
export type Check = (gateways: ListGateways) => Promise<readonly Finding[]>;

/** Notes the risks of a gateway's own settings: exposed listeners, well-known keys and certificates. @throws BootError */
export async function noteRisks({ warnings, serviceBus, tls, management }: Config, note: Note): Promise<void> {
  for (const warning of warnings) note("warning", "settings", warning);
  if (serviceBus?.emulatorKey !== undefined && serviceBus.keysFile === undefined) {
    const remedy = "set AMQP_SERVICEBUS_KEYS, and unset AMQP_SERVICEBUS_EMULATOR_KEY";
    note("warning", "Service Bus", `the emulator's well-known key is offered to other machines: ${remedy}`);
  }
  for (const files of [tls, management?.tls]) {
    // A development certificate renews itself.
    if (files === undefined || files.development !== undefined) continue;
    const warning = expiryWarning(await readCertificate(files));
    if (warning !== undefined) note("warning", files.cert.from, warning);
  }
}

export function noteGateways(reports: readonly GatewayReport[], note: Note): void {
  const list = reports.map(({ host, pid, leads }) => `${host} (process ${pid}${leads ? ", leads" : ""})`);
  if (list.length === 0) note("warning", "gateways", "none runs");
  else note("ok", "gateways", `${list.length} ${list.length === 1 ? "runs" : "run"}: ${list.join(", ")}`);
  const usage = (reports.find(({ leads }) => leads) ?? reports[0])?.replicatedQueues;
  if (usage === undefined) return;
  const { count, limit = SMALL_CLUSTER_QUEUES } = usage;
  const text = `${count} of ${usage.limit ?? `about ${limit} that a small cluster carries`}`;
  const remedy =
    "delete some, or size the NATS servers for more and set AMQP_MAX_REPLICATED_QUEUES (docs/operators/cluster.md)";
  if (count < WARNING_RATIO * limit) note("ok", "replicated queues", text);
  else note("warning", "replicated queues", `${text}: ${remedy}`);
}

/** Concurrent calls share one run, since its probes of permissions and limits need connections of their own. */
export function createCheck(config: ConfigOnNats): Check {
  let running: Promise<readonly Finding[]> | undefined;
  return (gateways) =>
    (running ??= checkRunning(config, gateways).finally(() => {
      running = undefined;
    }));
}

async function checkRunning(config: ConfigOnNats, gateways: ListGateways): Promise<readonly Finding[]> {
  const { nats, stream, bucket } = config;
  const checked = {
    ...{ nats, stream, bucket, storeDir: nats.storeDir },
    replicas: config.streamReplicas,
    maxBytes: config.streamMaxBytes,
    isSynced: config.sync === "always",
    hasServiceBus: config.serviceBus !== undefined,
    hasSideStreams: config.profile === "rabbitmq",
    hasTenantStreams: config.tenantStreams !== undefined,
  };
  const findings: Finding[] = [];
  const note: Note = (state, what, text) => findings.push({ state, what, text });
  try {
    const connections = await connectNats(nats, createErrorLog("error"), CONNECT_TIMEOUT_MS);
    await checkNats(connections.publishing, checked, note).finally(() => connections.close());
    noteGateways(await gateways(), note);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    note("failed", "NATS", error.message);
  }
  await noteRisks(config, note).catch((error: Error) =>
    note("warning", "settings", `a gateway would not start: ${error.message}`),
  );
  return findings;
}
