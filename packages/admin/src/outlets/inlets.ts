/**
 * An inlet gives a NATS publisher every route of an exchange. It has three parts of the same name: a fanout exchange, a queue, and a
 * shovel from that queue to the exchange. The shovel is created first, because it proves that the other two belong to an inlet.
 */
import { isDeepStrictEqual } from "node:util";
import { isRefusal, type Refusal } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";
import { checkWord, WORD_OCTETS } from "@amqp/translator";
import { sleep } from "@amqp/util";
import { findShovel, SHOVEL, storedShovels, toShovelParameter } from "../shovels/store.ts";
import { type LimitedKind, lackOfRoom, type NamespaceLimits } from "../vhosts/quota.ts";

/** How long a deletion waits for the shovel to empty the queue. */
const DRAIN_TIMEOUT_MS = 5_000;
const DRAIN_POLL_INTERVAL_MS = 100;
/** An inlet has one object of each of these kinds. */
const PARTS: readonly LimitedKind[] = ["queues", "exchanges", "bindings"];

export interface Inlet {
  readonly vhost: string;
  readonly name: string;
  /** The exchange that routes its messages. */
  readonly exchange: string;
}

export class InletError extends Error {}

function shovelOf({ vhost, name, exchange }: Inlet): object {
  const uri = `amqp:///${encodeURIComponent(vhost)}`;
  return { "src-uri": uri, "src-queue": name, "dest-uri": uri, "dest-exchange": exchange, "reconnect-delay": 1 };
}

/** The inlets of all virtual hosts. `root` is the virtual host `/`, which stores the shovels. */
export function inletsIn(root: Management): readonly Inlet[] {
  return storedShovels(root).flatMap(({ vhost, name, value }) => {
    const inlet = { vhost, name, exchange: String(Object(value)["dest-exchange"]) };
    return isDeepStrictEqual(value, shovelOf(inlet)) ? inlet : [];
  });
}

function findInlet(root: Management, vhost: string, name: string): Inlet | undefined {
  return inletsIn(root).find((each) => each.vhost === vhost && each.name === name);
}

/** Creates an inlet, or its missing parts. `management` is that of its virtual host. @throws InletError */
export async function setInlet(
  root: Management,
  management: Management,
  inlet: Inlet,
  limits: NamespaceLimits,
): Promise<void> {
  const { vhost, name, exchange } = inlet;
  if (exchange === "" || exchange === "amq.default" || exchange === name)
    throw new InletError("an inlet needs a named exchange, and a name that differs from that exchange's");
  const fault = checkWord("exchange", name, WORD_OCTETS) ?? checkWord("exchange", exchange, 3 * WORD_OCTETS);
  if (fault !== undefined) throw new InletError(fault.text);
  await Promise.all([root.sync(), management.sync()]);
  if (management.exchanges().some((each) => each.name === exchange && each.internal))
    throw new InletError(`the exchange ${exchange} is internal, and accepts no publishes`);
  const known = findInlet(root, vhost, name);
  if (known !== undefined && known.exchange !== exchange)
    throw new InletError(`the inlet ${name} feeds the exchange ${known.exchange}; delete it first`);
  const taken = known === undefined ? findNamesake(root, management, inlet) : undefined;
  if (taken !== undefined) throw new InletError(`the ${taken} ${name} exists; choose another name for the inlet`);
  const [lack] = PARTS.flatMap((kind) => lackOfRoom(management, limits, kind, known === undefined ? 1 : 0) ?? []);
  if (lack !== undefined) throw new InletError(lack);
  check(await root.changeSettings({ part: "parameters", set: toShovelParameter(root, vhost, name, shovelOf(inlet)) }));
  // The shovel declares a missing queue in the same way.
  const queue = await management.declareQueue(name, { durable: true });
  if (isRefusal(queue) && known === undefined) await deleteShovel(root, inlet);
  check(queue);
  check(await management.declareExchange(name, { type: "fanout", durable: true }));
  check(await management.bind({ queue: name, exchange: name, key: "" }));
}

function findNamesake(root: Management, { inspector }: Management, { vhost, name }: Inlet): string | undefined {
  if (findShovel(root, vhost, name) !== undefined) return "shovel";
  return (["queue", "exchange"] as const).find((kind) => inspector.idOf?.(kind, name) !== undefined);
}

/** Closes an inlet, and deletes it when its messages have been forwarded. @throws InletError */
export async function deleteInlet(
  root: Management,
  management: Management,
  vhost: string,
  name: string,
): Promise<void> {
  await root.sync();
  const inlet = findInlet(root, vhost, name);
  if (inlet === undefined) throw new InletError(`there is no inlet ${name} in vhost ${vhost}`);
  check(await management.deleteExchange(name));
  const deadline = performance.now() + DRAIN_TIMEOUT_MS;
  for (;;) {
    const { ready = 0, unacked = 0 } = (await management.queue(name)) ?? {};
    if (ready + unacked === 0) break;
    if (performance.now() > deadline)
      throw new InletError(
        `the inlet ${name} is closed, but has not forwarded ${ready + unacked} of its messages; repeat this command later, or purge the queue ${name} first`,
      );
    await sleep(DRAIN_POLL_INTERVAL_MS);
  }
  await deleteShovel(root, inlet);
  check(await management.deleteQueue(name, { ifEmpty: true }));
}

async function deleteShovel(root: Management, { vhost, name }: Inlet): Promise<void> {
  check(await root.changeSettings({ part: "parameters", clear: { component: SHOVEL, vhost, name } }));
}

function check(answer: Refusal | object | undefined): void {
  if (isRefusal(answer)) throw new InletError(answer.text);
}
