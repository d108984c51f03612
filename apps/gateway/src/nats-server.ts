/** Builds `dist/nats-server.js`, with which scripts find a nats-server without loading the gateway. */
export { FETCHERS, findNatsServer, MINIMUM_VERSION } from "@amqp/embedded-nats/install";
export { versionRisks } from "@amqp/jetstream/internal";
