/**
 * What a program that runs a gateway inside itself needs: its configuration, boot, and the nats-server finder, which the
 * repository's own scripts use too. The program `amqp-gateway` is main.ts.
 */
export { boot, type Gateway } from "./boot.ts";
export { BootError } from "./boot-error.ts";
export { type Command, type Config, type Login, type LogLevel, type NatsConfig, parseConfig } from "./config/config.ts";
export type { Machine } from "./config/folders.ts";
export { SETTINGS, type Setting, type SettingName } from "./config/settings.ts";
export { type EmbeddedOptions, EmbeddedServer } from "./embedded/embedded.ts";
export { createLog, type Logger } from "./log.ts";
export { type FindOptions, type FoundNatsServer, findNatsServer, MINIMUM_VERSION } from "./nats-server/nats-server.ts";
