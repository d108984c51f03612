// The fewest NATS requests that serve a pattern correctly, sent by the NATS client.
import { connect, createInbox, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { BODY, type Meter, type PATTERNS, repeated } from "./patterns.ts";

const NEXT = "$JS.API.CONSUMER.MSG.NEXT.FLOOR";

class Floor {
  readonly nats: NatsConnection;

  constructor(nats: NatsConnection) {
    this.nats = nats;
  }

  api(verb: string, body?: object): Promise<Msg> {
    return this.nats.request(`$JS.API.${verb}`, body && JSON.stringify(body), { timeout: 10_000 });
  }

  store(queue: string): Promise<Msg> {
    return this.nats.request(`floor.${queue}`, BODY, { timeout: 10_000 });
  }

  consumer(name: string, ...bound: string[]): Promise<Msg> {
    const config = { durable_name: name, ack_policy: "explicit", filter_subjects: [`floor.${name}`, ...bound] };
    return this.api(`CONSUMER.CREATE.FLOOR.${name}`, { stream_name: "FLOOR", config });
  }

  /** Creates a queue with so many messages; returns the function that pulls one. */
  async queue(name: string, messages = 0): Promise<() => Promise<Msg>> {
    await this.consumer(name);
    await Promise.all(Array.from({ length: messages }, () => this.store(name)));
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

/** Prepares, and resolves to one operation. */
type Preparation = (floor: Floor, count: number) => Promise<() => Promise<unknown>>;

const pullAndAck: Preparation = async (floor, count) => {
  const pull = await floor.queue("q", count);
  return async () => (await pull()).respond("+ACK");
};

export const FLOORS: Partial<Record<keyof typeof PATTERNS, Preparation>> = {
  worker: pullAndAck,
  async get(floor, count) {
    const pull = await floor.queue("q", count);
    let acknowledged: Promise<unknown> | undefined;
    return async () => {
      const [{ reply = "" }] = await Promise.all([pull(), acknowledged]);
      acknowledged = floor.nats.request(reply, "+ACK").catch(() => undefined);
    };
  },
  async rpc(floor) {
    const pulls = { requests: await floor.queue("requests"), replies: await floor.queue("replies") };
    return async () => {
      for (const [queue, pull] of Object.entries(pulls))
        (await Promise.all([pull(), floor.store(queue)]))[0].respond("+ACK");
    };
  },
  getEmpty: async (floor) => () => floor.api("STREAM.MSG.GET.FLOOR", { seq: 1, next_by_subj: "floor.q" }),
  redeclare: (floor) => floor.queue("q").then(() => () => floor.store("q").then(() => floor.count())),
  passive: (floor, count) => floor.queue("q", count).then(() => () => floor.count()),
  subscription: async (floor) => async () => {
    // The queue's record, then the binding's, which needs the stream's end.
    await floor.consumer("q");
    await floor.store("record");
    await floor.consumer("q", "floor.bound.*");
    await floor.api("STREAM.INFO.FLOOR");
    await floor.store("record");
    await floor.count();
    await Promise.all([floor.store("record"), floor.store("record")]);
    await floor.api("CONSUMER.DELETE.FLOOR.q");
  },
};

export async function runFloor(prepare: Preparation, port: number, count: number, meter: Meter): Promise<void> {
  const floor = new Floor(await connect({ port, noAsyncTraces: true }));
  const created = await floor.api("STREAM.CREATE.FLOOR", { name: "FLOOR", subjects: ["floor.>"] });
  if ("error" in created.json<object>()) throw new Error(created.string());
  await meter(repeated(count, await prepare(floor, count)));
  await floor.api("STREAM.DELETE.FLOOR");
  await floor.nats.close();
}
