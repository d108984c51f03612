/** `@amqp/admin/shovels`: runs the stored shovels. Any release may change these exports. */

export { Shovels } from "./shovels/runner.ts";
