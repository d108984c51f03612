// A link to NATS with a delay, which counts the requests and the round trips that follow one another.
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";

export const ROUND_TRIP_MS = 2;

export interface SlowLink {
  readonly url: string;
  /** Messages sent to NATS. */
  requests: number;
  /** The longest chain of writes of which each was sent after NATS had received the one before. */
  roundTrips: number;
}

/** Ends with the process. */
export async function startSlowLink(natsPort: number, delayMs: number = ROUND_TRIP_MS): Promise<SlowLink> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: natsPort, noDelay: true });
    near.on("error", () => undefined).on("close", () => far.destroy());
    far.on("error", () => near.destroy()).pipe(near);
    near.on("data", (chunk: Buffer) => {
      link.requests += chunk.toString("latin1").match(/^H?PUB /gm)?.length ?? 0;
      const depth = link.roundTrips + 1;
      setTimeout(() => {
        link.roundTrips = Math.max(link.roundTrips, depth);
        far.write(chunk);
      }, delayMs);
    });
  }).unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const link: SlowLink = {
    url: `nats://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests: 0,
    roundTrips: 0,
  };
  return link;
}
