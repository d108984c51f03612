// A gateway behind a NATS tap, with clients of each protocol, for one test.
import type { ServiceBusClient } from "@azure/service-bus";
import { type ConfirmChannel, connect as connect091 } from "amqplib";
import { onTestFinished } from "vitest";
import type { BootedGateway } from "../gateways/booted.ts";
import { type NatsServer, startNats } from "../nats/server.ts";
import { NatsTap } from "../nats/tap.ts";
import { Peer } from "../peer.ts";
import { connect, connectionString, startNamespace } from "../servicebus/namespace.ts";

export interface Stage {
  readonly nats: NatsServer;
  readonly tap: NatsTap;
  readonly gateway: BootedGateway;
  readonly channel: ConfirmChannel;
  readonly sdk: ServiceBusClient;
  peer(window?: number): Peer;
  /** Publishes to the queue `plain`. */
  fill(...texts: readonly string[]): Promise<void>;
  /** Takes all messages of a queue. */
  takeAll(queue: string): Promise<string[]>;
}

/** Has the queue `plain`, and the Service Bus queues `entity` and `sessions`. */
export async function startStage(env: Readonly<Record<string, string>> = {}): Promise<Stage> {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const entities = [{ Name: "entity" }, { Name: "sessions", Properties: { RequiresSession: true } }];
  const gateway = await startNamespace(entities, { env: { NATS_URL: tap.url, ...env } });
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("plain");
  const peers: Peer[] = [];
  onTestFinished(async () => {
    tap.release();
    for (const { socket } of peers) socket.destroy();
    await gateway.stop();
    await nats.stop();
  });
  return {
    nats,
    tap,
    gateway,
    channel,
    sdk: connect(connectionString(gateway.port)),
    peer: (window) => {
      const peer = new Peer(gateway.port, window);
      peers.push(peer);
      return peer;
    },
    fill: async (...texts) => {
      for (const text of texts) channel.sendToQueue("plain", Buffer.from(text));
      await channel.waitForConfirms();
    },
    takeAll: async (queue) => {
      const texts: string[] = [];
      for (;;) {
        const message = await channel.get(queue, { noAck: true });
        if (message === false) return texts;
        texts.push(message.content.toString());
      }
    },
  };
}

/** On a connection of its own, which ends with the gateway. */
export async function openChannel(url: string): Promise<ConfirmChannel> {
  const connection = await connect091(url);
  connection.on("error", () => undefined);
  return (await connection.createConfirmChannel()).on("error", () => undefined);
}
