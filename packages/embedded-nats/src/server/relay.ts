/**
 * The port on which NATS applications reach the embedded server with `AMQP_SYNC=confirm`. nats-server confirms a write
 * before it syncs, so this relay holds the confirm back. The gateway syncs by itself, and connects directly.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { holdConfirms, type SyncStore } from "./confirms.ts";

export interface Relay {
  readonly port: number;
  close(): void;
}

/** Listens on `port` of that host, and passes each connection to nats-server's `serverPort` there. */
export async function openRelay(
  { host, port, serverPort }: { readonly host: string; readonly port: number; readonly serverPort: number },
  sync: SyncStore,
): Promise<Relay> {
  const clients = new Set<Socket>();
  const listener = createServer({ noDelay: true, allowHalfOpen: true }, (client) => {
    const server = connect({ host, port: serverPort, noDelay: true });
    clients.add(client);
    // The end of the server's side, and any error, closes both sockets. A failed sync therefore confirms nothing.
    client.pipe(server);
    pipeline(server, holdConfirms(sync), client, () => {
      clients.delete(client);
      client.destroy();
    });
  });
  await once(listener.listen({ host, port }), "listening");
  return {
    port: (listener.address() as AddressInfo).port,
    close: (): void => {
      listener.close();
      for (const client of clients) client.destroy();
    },
  };
}
