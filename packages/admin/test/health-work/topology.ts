// A broker with a drawn topology, in which every kind of binding and of trouble occurs in proportion to the number of
// queues.
import type { ManagedBroker } from "@amqp/broker/managed";

const SHARED = { dlx: "topic", hub: "topic", direct: "direct", fanout: "fanout", headers: "headers" } as const;

/** Each returns a binding key for the queue with this number. */
const KEYS: readonly ((number: number) => string)[] = [
  (number) => `dead.orders.tenant-${number}`,
  (number) => `dead.orders.tenant-${number}.#`,
  (number) => `*.orders.tenant-${number}`,
  (number) => `#.tenant-${number}`,
  () => "dead.#",
  () => "#",
];

/** In a later `round`, a tenth of the bindings are gone, and all counters have risen. */
export function drawBroker(count: number, seed: number, round: number): ManagedBroker {
  let state = seed;
  const pick = <T>(values: readonly T[]): T => {
    state = (state * 48_271) % 2_147_483_647;
    return values[state % values.length] as T;
  };
  const numbers = Array.from({ length: count }, (_, number) => number);
  const own = numbers.filter((number) => number % 10 === 0).map((number) => `own-${number}`);
  const sources = (number: number): readonly string[] => [...Object.keys(SHARED), `own-${number - (number % 10)}`];
  // The losses stay recent, however long the round takes.
  const time = Date.now() + 3_600_000;
  const queues = numbers.map((number) => {
    const key = pick([`dead.orders.tenant-${number}`, `dead.orders.tenant-${number}`, undefined]);
    const deadLetter = pick([{ exchange: pick([...sources(number), "", "missing"]), key }, undefined]);
    const rises = { rejected: 20 * round, expired: pick([0, 0, round]) };
    const consumers = pick([0, 1]);
    const delivered = consumers * 40 * round;
    return {
      name: `queue-${number}${pick(["", "", ".error"])}`,
      type: "classic",
      autoDelete: pick([false, false, true]),
      policy: { deadLetter, ttl: pick([undefined, undefined, 1_000]) },
      ready: 2 + pick([0, 2_000]) * round,
      unacked: consumers,
      consumers,
      waitingDeadLetters: deadLetter && pick([undefined, { count: 1, key: `lost-${number}` }]),
      counters: {
        ...{ delivered, redelivered: delivered, acknowledged: 0, removed: 0 },
        ...(pick([true, false]) && { [deadLetter ? "deadLettered" : "discards"]: rises }),
      },
    };
  });
  const bindings = new Map(
    queues.map(({ name: queue }, number) => {
      const drawn = [1, 2].map(() => ({
        queue,
        exchange: pick(sources(number)),
        key: pick(KEYS)(number),
        arguments: "",
      }));
      return [queue, round > 0 && number % 10 === 1 ? [] : drawn];
    }),
  );
  const exchangeBindings = own.flatMap((name, number) => [
    { source: pick(["hub", "fanout"]), destination: name, key: pick(KEYS)(number), arguments: "" },
    { source: name, destination: pick(["hub", "dlx"]), key: pick(KEYS)(number), arguments: "" },
  ]);
  const exchanges = [...Object.entries(SHARED), ...own.map((name) => [name, "topic"])].map(([name, kind]) => ({
    name,
    kind,
    alternate: pick([undefined, undefined, undefined, "fanout"]),
  }));
  const consumed = queues.filter(({ consumers }) => consumers > 0).map(({ name }) => name);
  const gather = (items: readonly object[]) => async () => ({ items, missing: [] });
  const inspector = {
    leads: true,
    limits: {},
    nats: { readers: async () => ({ outlets: [], consumers: [] }) },
    share: () => undefined,
    shared: gather([]),
    sizes: async () => new Map(),
    idOf: () => undefined,
    mutes: () => [{ kind: "consumers-missing", type: "queue", name: "^queue-1", isPattern: true, id: 0 }],
    exchanges: () => exchanges,
    bindings: (queue: string) => bindings.get(queue),
    exchangeBindings: () => exchangeBindings,
    queuesFor: async (exchange: string) => (exchange === "missing" ? undefined : []),
    queues: gather(queues),
    gateways: gather([{ id: "gateway", refusals: [] }]),
    connections: gather(
      consumed.map((id) => ({ id, user: "app", peer: `${id}:1`, clientProperties: {}, traffic: {} })),
    ),
    channels: gather(consumed.map((connection) => ({ connection, number: 1 }))),
    consumers: gather(consumed.map((queue) => ({ queue, connection: queue }))),
    held: gather(
      consumed.map((queue) => ({ queue, connection: queue, count: 1, oldest: [{ sequence: 1, heldMs: 9 }] })),
    ),
    discardCounts: gather(
      queues.map(({ name }) => ({
        kind: "queue",
        name,
        outcome: "dead_letter_unroutable",
        routingKey: name,
        count: 1,
        time,
      })),
    ),
    publishes: gather(
      exchanges.map(({ name }) => ({ exchange: name, count: 9 * round, dropped: { count: 9 * round } })),
    ),
    takePublishedKeys: gather(exchanges.map(({ name }) => ({ exchange: name, key: `daed.${name}`, unroutable: 9 }))),
  };
  const entities = own.map((name) => ({
    path: `${name}/Subscriptions/all`,
    active: 0,
    deadLetter: round,
    scheduled: 0,
  }));
  const broker = {
    inspectors: () => [{ vhost: "/", inspector }],
    entities: async () => entities,
    manage: async () => undefined,
  };
  // Cast: `fake` needs the test runner, and its proxies would be counted as work.
  return broker as unknown as ManagedBroker;
}
