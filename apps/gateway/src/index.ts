/**
 * The API for programs that embed a gateway: configuration, boot, and the nats-server finder, which the repository's scripts
 * use too. The program `amqp-gateway` is main.ts.
 */
export type { Addresses } from "./boot/addresses.ts";
export { boot, type Gateway } from "./boot/boot.ts";
export type { Ports } from "./boot/ports.ts";
export { BootError } from "./boot-error.ts";
export type { AuthConfig } from "./config/auth/auth-config.ts";
export type { BusConfig } from "./config/bus-config.ts";
export type { Config, LogLevel } from "./config/config.ts";
export type { Machine } from "./config/folders.ts";
export type { WebSocketConfig } from "./config/listeners.ts";
export type { ManagementConfig } from "./config/management.ts";
export type { NamedFile } from "./config/named-file.ts";
export type { Login, NatsConfig, NatsTls } from "./config/nats-config.ts";
export { type Command, parseConfig } from "./config/parse.ts";
export type { ServiceBusConfig } from "./config/servicebus/service-bus-config.ts";
export type { SettingType } from "./config/setting-types.ts";
export type { LOG_LEVELS, SETTINGS as SETTING_ROWS, Setting, SettingName } from "./config/settings.ts";
export type { TenantStreamsConfig } from "./config/tenant-streams.ts";
export type { DevelopmentTls, TlsConfig } from "./config/tls-config.ts";
export type { TrustProvider } from "./config/trust-provider.ts";
export { type LegacyConfig, type ParsedConfig, SETTINGS } from "./deprecated.ts";
export type { Reporting } from "./http/ops/listener.ts";
export type { Detail as ReportDetail, QueueCounts, Report, VirtualHostCounts } from "./http/ops/report.ts";
export type { OpsConfig, SignOn } from "./http/options.ts";
export { type EmbeddedOptions, EmbeddedServer, type SyncMode } from "./nats/embedded/embedded.ts";
export {
  type Fetcher,
  type FindOptions,
  type FoundNatsServer,
  findNatsServer,
  MINIMUM_VERSION,
} from "./nats/install/nats-server.ts";
export { createLog, type Logger } from "./telemetry/log.ts";
export { startTestBroker, type TestBroker, type TestBrokerOptions } from "./test-broker.ts";
