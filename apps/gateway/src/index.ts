/**
 * The API for programs that embed a gateway: configuration, boot, and the nats-server finder, which the repository's scripts
 * use too. The program `amqp-gateway` is main.ts.
 */
export { boot, type Gateway } from "./boot/boot.ts";
export type { Ports } from "./boot/ports.ts";
export { BootError } from "./boot-error.ts";
export type { BusConfig } from "./config/bus-config.ts";
export type {
  AuthConfig,
  Config,
  DevelopmentTls,
  LOG_LEVELS,
  Login,
  LogLevel,
  ManagementConfig,
  NatsConfig,
  NatsTls,
  OpsConfig,
  ServiceBusConfig,
  TlsConfig,
  WebSocketConfig,
} from "./config/config.ts";
export type { Machine } from "./config/folders.ts";
export type { NamedFile } from "./config/named-file.ts";
export { type Command, parseConfig } from "./config/parse.ts";
export type { Setting, SettingName } from "./config/settings.ts";
export type { SyncMode } from "./config/sync.ts";
export type { TenantStreamsConfig } from "./config/tenant-streams.ts";
export { type LegacyConfig, type ParsedConfig, SETTINGS } from "./deprecated.ts";
export type { Reporting } from "./http/ops/listener.ts";
export type { Detail as ReportDetail, QueueCounts, Report, VirtualHostCounts } from "./http/ops/report.ts";
export { type EmbeddedOptions, EmbeddedServer } from "./nats/embedded/embedded.ts";
export {
  type Fetcher,
  type FindOptions,
  type FoundNatsServer,
  findNatsServer,
  MINIMUM_VERSION,
} from "./nats/install/nats-server.ts";
export { createLog, type Logger } from "./telemetry/log.ts";
export { startTestBroker, type TestBroker, type TestBrokerOptions } from "./test-broker.ts";
