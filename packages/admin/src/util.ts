/** `@amqp/admin/util`: helpers for files and ports that the gateway shares. Any release may change these exports. */

export { decodeText, jsonContent } from "./input/encoding.ts";
export {
  isObject,
  jsonFilesOf,
  type NamedFile,
  readEntries,
  readNamedFile,
  readObject,
  toFile,
  unreadable,
} from "./input/named-file.ts";
export { nearest } from "./input/nearest.ts";
export { isAddress, isLoopback } from "./util/hosts.ts";
export { refuseListen } from "./util/listen-error.ts";
export { size } from "./util/size.ts";
export { hasTenants } from "./util/tenants.ts";
export { writeOnce } from "./util/write-once.ts";
