// The request that restores a namespace to Config.json between two tests.
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
import { connectionString, entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const ROUNDS = 10;
const MAX_RESET_MS = 200;

export const SERVICE_BUS_RESET: OwnRow = {
  name: "Service Bus: reset of a namespace with 50 entities",
  must: "under 200 ms at the median, with messages in every entity, one queue deleted and one added",
  measure: async (): Promise<Finding> => {
    const queues = Array.from({ length: 20 }, (_, number) => ({ Name: `queue-${number}` }));
    const Subscriptions = [{ Name: "one" }, { Name: "other" }];
    const topics = Array.from({ length: 10 }, (_, number) => ({ Name: `topic-${number}`, Subscriptions }));
    const target = await startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(queues, topics) } });
    const connection = connectionString(target.port, undefined, "run-1");
    const [client, admin] = [new ServiceBusClient(connection), new ServiceBusAdministrationClient(connection)];
    try {
      const senders = [...queues.slice(1), ...topics].map(({ Name }) => client.createSender(Name));
      const times: number[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        await Promise.all(senders.map((sender) => sender.sendMessages(Array(10).fill({ body: "order" }))));
        await Promise.all([admin.deleteQueue("queue-0"), admin.createQueue("added")]);
        const start = performance.now();
        const response = await fetch(`http://127.0.0.1:${target.port}/$reset?namespace=run-1`, { method: "POST" });
        times.push(performance.now() - start);
        if (!response.ok) throw new Error(await response.text());
      }
      return {
        lines: [`median ${median(times).toFixed(0)} ms, slowest ${Math.max(...times).toFixed(0)} ms`],
        met: median(times) < MAX_RESET_MS,
      };
    } finally {
      await client.close();
      await target.stop();
    }
  },
};
