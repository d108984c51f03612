// Ages the store before the first fault, and checks the law "nothing deleted returns" after the last one.
import { openBucket } from "@amqp/topology";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import type { Violation } from "../../harness/laws/violation.ts";
import { outliveMarkers, rollBlock } from "../../harness/nats/aged-bucket.ts";
import type { NatsClient } from "../../harness/nats/client.ts";
import { until } from "../../harness/patience.ts";
import type { Random } from "../../harness/random.ts";
import { type Answer, Peer } from "./actors/peer.ts";
import type { Processes } from "./faults/processes.ts";
import type { World } from "./world.ts";

/** The name of the deleted user, queue and exchange, and the key of the deleted binding. */
export const DELETED = "deleted";
/** The queue that had the binding. */
export const UNBOUND = "unbound";
const BINDING = { queue: UNBOUND, exchange: "amq.direct", routingKey: DELETED };

export async function deleteAndAge(
  world: World,
  random: Random,
  natsClient: NatsClient,
  { running: [gateway] }: Processes,
): Promise<void> {
  const peer = await world.connect(random, {});
  if (peer === undefined || gateway === undefined) throw new Error("no gateway runs");
  const must = async (asked: Promise<Answer>): Promise<void> => {
    if ((await asked).kind !== "ok") throw new Error(`ageing the store failed: ${JSON.stringify(await asked)}`);
  };
  const manage = async (method: string, path: string, body?: object): Promise<void> => {
    if (!world.setup.storedUsers) return;
    const { status } = await new Http(managementUrl(gateway)).ask(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path}: ${status}`);
  };
  await must(peer.ask(1, "channel.open", {}));
  for (const queue of [DELETED, UNBOUND]) await must(peer.ask(1, "queue.declare", { queue, durable: true }));
  await must(peer.ask(1, "exchange.declare", { exchange: DELETED, type: "direct", durable: true }));
  await must(peer.ask(1, "queue.bind", BINDING));
  await manage("PUT", `users/${DELETED}`, { password: DELETED, tags: "administrator" });
  await manage("PUT", `permissions/%2F/${DELETED}`, { configure: ".*", write: ".*", read: ".*" });
  await rollBlock(natsClient.nats);
  await must(peer.ask(1, "queue.unbind", BINDING));
  await must(peer.ask(1, "queue.delete", { queue: DELETED }));
  await must(peer.ask(1, "exchange.delete", { exchange: DELETED }));
  await manage("DELETE", `users/${DELETED}`);
  peer.destroy();
  await rollBlock(natsClient.nats);
  // As a gateway does every ten minutes.
  const bucket = await openBucket(natsClient.nats, { provision: false });
  await until(() => bucket.sweep?.(0).catch(() => false as const));
  await outliveMarkers(natsClient.nats);
  await rollBlock(natsClient.nats);
}

/** Asks a gateway that has just read the bucket. A storage fault that loses records can lose deletions too. */
export async function nothingDeletedReturns(world: World, random: Random, processes: Processes): Promise<Violation[]> {
  if (world.history.storageFailure?.mayLoseTopology === true) return [];
  await processes.restart(0);
  const peer = await world.connect(random, {}, 0);
  if (peer === undefined) throw new Error("no gateway runs");
  for (const channel of [1, 2, 3]) await peer.ask(channel, "channel.open", {});
  peer.publish(1, BINDING, Buffer.from(DELETED));
  const counted = await peer.ask(1, "queue.declare", { queue: UNBOUND, passive: true });
  const login = world.setup.storedUsers
    ? await Peer.open(world.portOf(0) ?? 0, 0, {}, { user: DELETED, password: DELETED })
    : undefined;
  const exists = {
    binding: counted.kind === "ok" && counted.fields.messageCount !== 0,
    queue: (await peer.ask(2, "queue.declare", { queue: DELETED, passive: true })).kind === "ok",
    exchange:
      (await peer.ask(3, "exchange.declare", { exchange: DELETED, type: "direct", passive: true })).kind === "ok",
    user: login !== undefined,
  };
  for (const each of [peer, login]) each?.destroy();
  return Object.entries(exists).flatMap(([kind, isBack]) =>
    isBack ? { law: "nothing deleted returns", text: `the deleted ${kind} is back` } : [],
  );
}
