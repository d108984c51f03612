/** `@amqp/embedded-nats/util`: errors and folders that the packages above share. Any release may change these exports. */

export { BootError } from "./util/boot-error.ts";
export { codeOf } from "./util/error-code.ts";
export { dataFolder, type Machine, thisMachine } from "./util/folders.ts";
export { makeFolder } from "./util/make-folder.ts";
