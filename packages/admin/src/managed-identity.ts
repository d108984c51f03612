/** `@amqp/admin/managed-identity`: Azure tokens for development. Any release may change these exports. */

export { ManagedIdentity } from "./http/servicebus/managed-identity.ts";
