// The fewest NATS requests that serve a pattern correctly, sent by the NATS client.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createConnection } from "node:net";
import { fileURLToPath } from "node:url";
import { connect, createInbox, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { endProcess, own } from "../../e2e/harness/owned.ts";
import { BODY, type Meter, type PATTERNS, repeated } from "./patterns.ts";

const NEXT = "$JS.API.CONSUMER.MSG.NEXT.FLOOR";
/** These bodies pass only between the relay and NATS, one at a time. */
const LARGE_BYTES = 1024 * 1024;

class Floor {
  readonly nats: NatsConnection;

  constructor(nats: NatsConnection) {
    this.nats = nats;
  }

  api(verb: string, body?: object): Promise<Msg> {
    return this.nats.request(`$JS.API.${verb}`, body && JSON.stringify(body), { timeout: 10_000 });
  }

  store(queue: string, body: Uint8Array = BODY): Promise<Msg> {
    return this.nats.request(`floor.${queue}`, body, { timeout: 10_000 });
  }

  /** Creates a queue, and returns the function that pulls one message. */
  async queue(name: string): Promise<() => Promise<Msg>> {
    const config = { durable_name: name, ack_policy: "explicit", filter_subjects: [`floor.${name}`] };
    await this.api(`CONSUMER.CREATE.FLOOR.${name}`, { stream_name: "FLOOR", config });
    const reply = createInbox();
    let arrived = (_: Msg): void => undefined;
    this.nats.subscribe(reply, { callback: (_, message) => arrived(message) });
    return () =>
      new Promise((resolve) => {
        arrived = resolve;
        this.nats.publish(`${NEXT}.${name}`, "1", { reply });
      });
  }

  /** A consumer's count can lag a confirm, so the stream's end is needed too. */
  count(): Promise<unknown> {
    return Promise.all([this.api("CONSUMER.INFO.FLOOR.q"), this.api("STREAM.INFO.FLOOR")]);
  }
}

/** The NATS requests between one request of the client and its answer. */
type Step = () => Promise<unknown>;
/** Prepares, and resolves to the steps of one operation. */
type Preparation = (floor: Floor) => Promise<readonly Step[]>;

export const FLOORS = {
  async rpc(floor) {
    const pulls = { requests: await floor.queue("requests"), replies: await floor.queue("replies") };
    let held: Msg | undefined;
    return Object.entries(pulls).map(([queue, pull]) => async () => {
      held?.respond("+ACK");
      [held] = await Promise.all([pull(), floor.store(queue)]);
    });
  },
  async large(floor) {
    const pull = await floor.queue("q");
    const body = Buffer.alloc(LARGE_BYTES);
    const pass = async (): Promise<void> => {
      const [message] = await Promise.all([pull(), floor.store("q", body)]);
      message.respond("+ACK");
    };
    return [pass];
  },
  getEmpty: async (floor) => [() => floor.api("STREAM.MSG.GET.FLOOR", { seq: 1, next_by_subj: "floor.q" })],
  redeclare: (floor) => floor.queue("q").then(() => [() => floor.store("q").then(() => floor.count())]),
} as const satisfies Partial<Record<keyof typeof PATTERNS | "large", Preparation>>;

export async function withFloor(
  prepare: Preparation,
  port: number,
  use: (steps: readonly Step[]) => Promise<void>,
): Promise<void> {
  const floor = new Floor(await connect({ port, noAsyncTraces: true }));
  const created = await floor.api("STREAM.CREATE.FLOOR", { name: "FLOOR", subjects: ["floor.>"] });
  if ("error" in created.json<object>()) throw new Error(created.string());
  await use(await prepare(floor));
  await floor.api("STREAM.DELETE.FLOOR");
  await floor.nats.close();
}

/** Starts relay.ts, and resolves to its port. */
export async function startRelay(): Promise<{ readonly port: number; stop(): Promise<unknown> }> {
  const program = fileURLToPath(new URL("relay.ts", import.meta.url));
  const child = spawn(process.execPath, [...process.execArgv, program], { stdio: ["ignore", "pipe", "inherit"] });
  own(child);
  const [line] = await once(child.stdout, "data");
  return { port: Number(`${line}`), stop: () => endProcess(child, "SIGTERM") };
}

/** Times a client that asks the relay for each step of a pattern. */
export async function runRelayed(
  relayPort: number,
  key: keyof typeof FLOORS,
  port: number,
  count: number,
  meter: Meter,
): Promise<void> {
  const socket = createConnection({ port: relayPort, host: "127.0.0.1", noDelay: true });
  let answered = (_: Buffer): void => undefined;
  socket.on("data", (answer: Buffer) => answered(answer));
  const ask = (request: string): Promise<Buffer> =>
    new Promise((resolve) => {
      answered = resolve;
      socket.write(request);
    });
  const [steps = 0] = await ask(JSON.stringify({ key, port }));
  await meter(repeated(count * steps, () => ask(".")));
  await once(socket.end(), "close");
}
