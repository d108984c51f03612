/** `@amqp/embedded-nats`: a supervised nats-server, and the sync of its store. Any release may change these exports. */

export { createStreamSync } from "./disk/confirm-sync.ts";
export { createFedStreamsSync } from "./disk/fed-streams.ts";
export { flushTree } from "./disk/flush.ts";
export { returnToOwner } from "./disk/ownership.ts";
export { syncsBeforeConfirm } from "./disk/synced-store.ts";
export { claimFolder, hasRunningGateway, isServerOf } from "./server/claim.ts";
export { type EmbeddedOptions, EmbeddedServer, RABBITMQ_MAX_PAYLOAD_BYTES, type SyncMode } from "./server/embedded.ts";
export { tryLock } from "./server/lock.ts";
export { createIssuerSeed, embeddedLogin } from "./server/logins.ts";
export { portServedFrom } from "./server/process.ts";
