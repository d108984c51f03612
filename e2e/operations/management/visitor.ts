// A program of the operator's: it has NATS, no port, and leaves nothing behind.
import { openBroker, type RunningBroker } from "@amqp/broker";
import type { Management } from "@amqp/broker/internal";
import { connect } from "@nats-io/transport-node";

const quiet = () => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };

export interface Visitor {
  readonly broker: RunningBroker;
  readonly management: Management;
  close(): Promise<void>;
}

export async function visit(natsUrl: string): Promise<Visitor> {
  const options = { servers: natsUrl };
  const [publishing, delivering] = await Promise.all([connect(options), connect(options)]);
  const broker = await openBroker({ publishing, delivering, log, visits: true });
  const management = await broker.manage("/");
  if (management === undefined) throw new Error("there is always /");
  return {
    broker,
    management,
    close: async () => {
      await management.close();
      await broker.close();
      await Promise.all([publishing.close(), delivering.close()]);
    },
  };
}
