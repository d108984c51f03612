/** `@amqp/embedded-nats/util`: the default folders. Any release may change these exports. */

export { dataFolder, type Machine, thisMachine } from "./util/folders.ts";
