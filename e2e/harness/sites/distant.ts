// One or two gateways at a chosen distance from their NATS server, for tests and for benchmarks.
import amqp, { type ChannelModel, type ConfirmChannel } from "amqplib";
import { onTestFinished } from "vitest";
import { startSlowLink } from "../faults/slow-link.ts";
import { type Gateway, startGateway } from "../gateways/gateway.ts";
import { LARGE_PAYLOADS, startNats } from "../nats/server.ts";

export interface Settings {
  readonly profile: "hip" | "rabbitmq";
  /** The distance between the gateways and NATS, in each direction. */
  readonly distanceMs: number;
  readonly gateways: number;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Site {
  /** All clients use this gateway. If there are two, the other one is the topology leader. */
  readonly gateway: Gateway;
  readonly leader: Gateway;
  /** NATS without the distance. */
  readonly natsUrl: string;
  connect(): Promise<ChannelModel>;
  /** Opens a channel on a connection of its own. */
  channel(through?: Gateway): Promise<ConfirmChannel>;
}

/** Everything ends with the test. A benchmark passes `atEnd`, and runs the steps that it gets in reverse order. */
export async function openSite(
  { profile, distanceMs, gateways, env }: Settings,
  atEnd: (step: () => Promise<void>) => void = onTestFinished,
): Promise<Site> {
  const start = async (natsUrl: string | undefined): Promise<Gateway> => {
    const shared = { AMQP_PROFILE: profile, AMQP_MANAGEMENT_PORT: "0", NATS_URL: natsUrl, LOG_LEVEL: "info" };
    const started = await startGateway({ env: { ...shared, ...env } });
    atEnd(() => started.crash().then(started.stop));
    return started;
  };
  // A near server is the first gateway's embedded one, which syncs persistent messages to disk.
  const nats = distanceMs === 0 ? undefined : await startNats(LARGE_PAYLOADS);
  atEnd(async () => await nats?.stop());
  const link = nats && (await startSlowLink(nats.port, 2 * distanceMs));
  const first = await start(link?.url);
  const gateway = gateways === 1 ? first : await start(first.natsUrl);
  const connect = async (through = gateway): Promise<ChannelModel> =>
    (await amqp.connect(through.url, { noDelay: true })).on("error", () => undefined);
  const channel = async (through = gateway): Promise<ConfirmChannel> =>
    await (await connect(through)).createConfirmChannel();
  return { gateway, leader: first, natsUrl: nats?.url ?? first.natsUrl, connect, channel };
}

/** Publishes so many jobs, and waits for their confirms. */
export async function fill(channel: ConfirmChannel, queue: string, count: number, body: Buffer): Promise<void> {
  for (let sent = 0; sent < count; sent++) channel.sendToQueue(queue, body, { persistent: true });
  await channel.waitForConfirms();
}
