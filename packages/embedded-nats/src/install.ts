/** `@amqp/embedded-nats/install`: finds or downloads a nats-server. Any release may change these exports. */

export {
  FETCHERS,
  type Fetcher,
  type FindOptions,
  type FoundNatsServer,
  findNatsServer,
} from "./install/nats-server.ts";
export { MINIMUM_VERSION, newEnough } from "./install/version.ts";
