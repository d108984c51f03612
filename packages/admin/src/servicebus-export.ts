/** `@amqp/admin/servicebus-export`: reads a namespace's entities. Any release may change these exports. */

export { exportNamespace } from "./http/servicebus/export.ts";
