/** RabbitMQ's filter by `x-stream-filter-value`. It is exact here, where RabbitMQ may also deliver other messages. */
import type { Published } from "@amqp/core/ports";
import { routingFields } from "./routing-fields.ts";

export function byFilterValue(values: readonly string[], matchesUnfiltered: boolean): (message: Published) => boolean {
  const wanted = new Set(values.map((value) => JSON.stringify(["longstr", value])));
  // RabbitMQ treats an empty value as none.
  if (matchesUnfiltered) wanted.add(JSON.stringify(["longstr", ""]));
  return ({ properties, format, body }) => {
    const value = routingFields({ properties, format, body: [body] }).header("x-stream-filter-value");
    return value === undefined ? matchesUnfiltered : wanted.has(value);
  };
}
