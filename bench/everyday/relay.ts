// The least that any gateway has to do: a process that answers each byte from its client after the fewest NATS
// requests. It decodes, checks and remembers nothing. `runRelayed` in floors.ts is its client.
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { FLOORS, withFloor } from "./floors.ts";

const ANSWER: Buffer = Buffer.of(0);

async function serve(client: Socket): Promise<void> {
  const [greeting] = await once(client, "data");
  const { key, port } = JSON.parse(`${greeting}`) as { key: keyof typeof FLOORS; port: number };
  await withFloor(FLOORS[key], port, async (steps) => {
    let next = 0;
    client.on("data", () => void steps[next++ % steps.length]?.().then(() => client.write(ANSWER)));
    client.write(Buffer.of(steps.length));
    await once(client, "end");
  });
  client.end();
}

const server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => void serve(client));
server.listen(0, "127.0.0.1", () => console.log((server.address() as AddressInfo).port));
