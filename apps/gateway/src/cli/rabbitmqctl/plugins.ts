/** The commands of `rabbitmq-plugins` that Dockerfiles and start scripts run. They need no running gateway. */
import { isBuiltInPlugin, RABBITMQ_PLUGINS } from "@amqp/admin/rabbitmq-plugins";
import { type Command, command } from "./command.ts";

const ENABLING: readonly Command[] = ["enable", "is_enabled"].map((name) =>
  command(`${name} <plugin> [plugin...] --offline --online`, "", async ({ silent }, ...plugins) => {
    const missing = plugins.filter((plugin) => !isBuiltInPlugin(plugin));
    if (missing.length > 0) throw new Error(`the gateway has no counterpart of ${missing.join(", ")}`);
    return silent ? undefined : `Nothing needs enabling for ${plugins.join(", ")}`;
  }),
);

export const PLUGINS: readonly Command[] = [
  ...ENABLING,
  // Every listed plugin is enabled. The short option -e, which asks for those, is parsed as --if-empty.
  command(
    "list [pattern] --enabled --implicitly-enabled --if-empty --minimal",
    "",
    async ({ minimal, formatter }, pattern = "") => {
      const plugins = RABBITMQ_PLUGINS.flatMap(({ names, isBuiltIn }) => (isBuiltIn ? names : []))
        .map((name) => `rabbitmq_${name}`)
        .filter((name) => new RegExp(pattern).test(name))
        .sort();
      if (formatter === "json")
        return JSON.stringify({ plugins: plugins.map((name) => ({ name, enabled: "enabled", running: true })) });
      return plugins.map((name) => (minimal ? name : `[E*] ${name}`)).join("\n");
    },
  ),
];
