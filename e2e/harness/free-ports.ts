// Ports for servers that are killed and started again on the same ones. Meanwhile nobody else must take them: so they
// are none of those that the system gives to clients, and to servers that ask for any port (from 32768 on Linux, from
// 49152 elsewhere).
import { createSocket, type Socket } from "node:dgram";
import { createServer } from "node:net";

/** `TEST_PORTS=FIRST-LAST` narrows the range on a shared machine. */
const [FIRST = 12_000, LAST = 32_000] = process.env.TEST_PORTS?.split("-").map(Number) ?? [];
/** More than one test file uses. */
const MAX_RESERVED = 500;

const reserved: Socket[] = [];

/** Ports of 127.0.0.1 that nobody listens on, and that no other test gets. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = FIRST + Math.floor(Math.random() * (LAST - FIRST));
    if ((await reserve(port)) && (await isFree(port))) ports.add(port);
  }
  return [...ports];
}

/** One of {@link freePorts}. */
export async function freePort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

/** Binds the UDP port with that number, which tells other test processes to keep off while the server is down. */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4").unref();
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind({ port, address: "127.0.0.1", exclusive: true }, () => {
      if (reserved.push(socket) > MAX_RESERVED) reserved.shift()?.close();
      resolve(true);
    });
  });
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
