/** `@amqp/core`: virtual hosts, and the parts that compose one. Any release may change these exports. */

export { PROFILE_NAMES, uniqueId } from "./gateways/gateway-lease.ts";
export { TenantLeases } from "./gateways/tenant-leases.ts";
export { streamParts } from "./host/gateway-options.ts";
export { Health, JetStreamListeners } from "./host/health.ts";
export { LocalVirtualHost, type LocalVirtualHostOptions } from "./host/local-virtual-host.ts";
export { Clients } from "./monitoring/clients.ts";
export { discardTotals } from "./monitoring/discards.ts";
export { queueChurn } from "./monitoring/queue-churn.ts";
export { processResources } from "./monitoring/resources.ts";
export type { TracedMessage, Tracer } from "./monitoring/tracer.ts";
export { checkSettingsChange, isPlacementKey } from "./policies/changes.ts";
export { dropHeadLimit, overruledSettings } from "./policies/effective.ts";
export { allMatches, compilePattern, firstMatch, PatternTooSlow, runInTime } from "./policies/patterns.ts";
export { QueueTraffic } from "./queue/client/traffic.ts";
export type { Keep } from "./retention/trim-pace.ts";
export { isCheckpointSubject } from "./storage/checkpoints.ts";
export { withSharedWatch } from "./storage/shared-watch.ts";
export {
  OWN_STREAM_ROOT,
  rpcScope,
  TenantJetStream,
  type TenantScope,
  toTenantScope,
  withOwnStream,
} from "./storage/tenant.ts";
