// A TCP proxy that a test can break: how a client library's reconnecting is tried without stopping the broker.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export type Direction = "to-server" | "to-client";

/** A listening proxy. */
export interface TcpProxy {
  readonly host: string;
  readonly port: number;
  /** How many connections were accepted so far. */
  readonly accepted: number;
  /** Resets every open connection; new ones are accepted as before. */
  cut(): void;
  /**
   * Stops forwarding in these directions, as a network that drops packets. An empty list ends that, and connections
   * that are still open receive the delayed data.
   */
  stall(directions: readonly Direction[]): void;
  close(): Promise<void>;
}

/** Forwards each connection to `host:port`, after a `hello` of its own. A function chooses the port each time. */
export async function startProxy(host: string, port: number | (() => number), hello?: string): Promise<TcpProxy> {
  const sockets: Map<Socket, { readonly other: Socket; readonly direction: Direction }> = new Map();
  let stalled: readonly Direction[] = [];
  let accepted = 0;
  const server = createServer((near) => {
    accepted++;
    const far = connect(typeof port === "number" ? port : port(), host);
    if (hello !== undefined) far.write(hello);
    for (const [socket, other, direction] of [
      [near, far, "to-server"],
      [far, near, "to-client"],
    ] as const) {
      sockets.set(socket, { other, direction });
      socket.setNoDelay(true);
      socket.on("error", () => other.destroy());
      socket.on("close", () => {
        sockets.delete(socket);
        other.destroy();
      });
      if (!stalled.includes(direction)) socket.pipe(other);
    }
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const cut = (): void => {
    for (const socket of sockets.keys()) {
      // A reset during a shutdown fails with EINVAL. Node.js then never closes the handle, and spins at exit waiting
      // for it.
      if (socket.writableEnded && !socket.writableFinished) socket.destroy();
      else socket.resetAndDestroy();
    }
  };
  return {
    host: "127.0.0.1",
    port: (server.address() as AddressInfo).port,
    get accepted() {
      return accepted;
    },
    cut,
    stall: (directions) => {
      stalled = directions;
      for (const [socket, { other, direction }] of sockets) {
        socket.unpipe(other);
        if (!stalled.includes(direction)) socket.pipe(other);
      }
    },
    close: async () => {
      cut();
      server.close();
      await once(server, "close");
    },
  };
}
