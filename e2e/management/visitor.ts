// A program of the operator's: it has NATS, no port, and leaves nothing behind.
import { type ManagedBroker, openManagedBroker } from "@amqp/broker/managed";
import type { Management } from "@amqp/protocols";
import { connect } from "@nats-io/transport-node";

const quiet = () => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };

export interface Visitor {
  readonly broker: ManagedBroker;
  readonly management: Management;
  close(): Promise<void>;
}

export async function visit(natsUrl: string, auth?: { readonly kind: "none"; readonly vhosts: "*" }): Promise<Visitor> {
  const options = { servers: natsUrl };
  const [publishing, delivering] = await Promise.all([connect(options), connect(options)]);
  const broker = await openManagedBroker({ publishing, delivering, log, visits: true, ...(auth && { auth }) });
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
