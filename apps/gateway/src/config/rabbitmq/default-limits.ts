/** Reads `default_limits.vhosts`, the limits that virtual hosts start with. */

import { isVhostPattern } from "@amqp/admin";
import type { InitialLimits } from "@amqp/broker";
import { integer } from "../settings/setting-types.ts";
import { bad, parseAs } from "../sources/values.ts";
import { type Conf, take, takeGroups } from "./conf.ts";

const LIMIT = integer(0, Number.MAX_SAFE_INTEGER);

/** Takes the groups out of `conf`. RabbitMQ tries them in the order of their names as texts. @throws BadSetting */
export function takeDefaultLimits(conf: Conf): readonly InitialLimits[] {
  const groups = [...takeGroups(conf, "default_limits.vhosts.")].sort(([one], [other]) => (one < other ? -1 : 1));
  return groups.map(([, keys]) => {
    const [pattern, connections, queues] = ["pattern", "max_connections", "max_queues"].map((key) => take(keys, key));
    const [unknown] = keys.values();
    if (unknown !== undefined)
      throw bad(unknown, "is not a known key", { instead: "use pattern, max_connections or max_queues" });
    if (pattern !== undefined && !isVhostPattern(pattern.text))
      throw bad(pattern, "is not a regular expression, or uses syntax that only PCRE has", { instead: "correct it" });
    return {
      pattern: pattern?.text || ".*",
      ...(connections && { maxConnections: parseAs(LIMIT, connections) }),
      ...(queues && { maxQueues: parseAs(LIMIT, queues) }),
    };
  });
}
