/** `@amqp/admin/management`: the management API and its page. Any release may change these exports. */

export { ManagementListener } from "./http/management/listener.ts";
export type { Listener } from "./http/management/reports/overview.ts";
