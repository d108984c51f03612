/** The commands of `rabbitmq-plugins` that Dockerfiles and start scripts run. They need no running gateway. */
import { isBuiltInPlugin } from "@amqp/admin/rabbitmq-plugins";
import { type Command, command } from "./command.ts";

export const PLUGINS: readonly Command[] = ["enable", "is_enabled"].map((name) =>
  command(`${name} <plugin> [plugin...] --offline --online`, "", async ({ silent }, ...plugins) => {
    const missing = plugins.filter((plugin) => !isBuiltInPlugin(plugin));
    if (missing.length > 0) throw new Error(`the gateway has no counterpart of ${missing.join(", ")}`);
    return silent ? undefined : `Nothing needs enabling for ${plugins.join(", ")}`;
  }),
);
