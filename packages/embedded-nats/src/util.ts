/**
 * `@amqp/embedded-nats/util`: the default folders, and former paths of `@amqp/util`. Any release may change these
 * exports.
 */

export { BootError, codeOf, makeFolder } from "@amqp/util";
export { dataFolder, type Machine, thisMachine } from "./util/folders.ts";
