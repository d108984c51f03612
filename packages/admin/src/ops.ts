/** `@amqp/admin/ops`: the port for health checks and metrics. Any release may change these exports. */

export { OpsListener, type Reporting } from "./http/ops/listener.ts";
