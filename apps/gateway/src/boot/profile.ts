/** The steps of a start that only the RabbitMQ profile has. */
import type { RunningBroker } from "@amqp/broker";
import type { Management } from "@amqp/broker/internal";
import { BootError } from "@amqp/util";
import type { Config } from "../config/config.ts";
import type { Logger } from "../telemetry/log.ts";
import type { Steps } from "./steps.ts";

/** As in RabbitMQ, a virtual host keeps the default queue type that it was given. @throws BootError */
export async function storeDefaultQueueType({ defaultQueueType }: Config, broker: RunningBroker): Promise<void> {
  if (defaultQueueType === undefined) return;
  for (const vhost of await broker.virtualHosts()) {
    const management = await broker.manage(vhost);
    const metadata = management?.settings?.metadata;
    const merge = {
      ...(metadata?.defaultQueueType === undefined && { defaultQueueType }),
      ...(vhost === "/" && metadata?.initialQueueType !== defaultQueueType && { initialQueueType: defaultQueueType }),
    };
    try {
      const refusal = Object.keys(merge).length > 0 && (await management?.changeSettings({ part: "metadata", merge }));
      if (refusal) throw new BootError(`the default queue type of vhost ${vhost} cannot be stored`, refusal.text);
    } finally {
      await management?.close();
    }
  }
}

export async function startShovels(
  { shovelHosts = ["*"] }: Config,
  broker: RunningBroker,
  log: Logger,
  steps: Steps,
): Promise<void> {
  const { Shovels } = await import("@amqp/admin/shovels");
  await steps.take(
    async () => new Shovels((await broker.manage("/")) as Management, { broker, hosts: shovelHosts, log }),
    (shovels) => shovels.close(),
  );
}
