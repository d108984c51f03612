/**
 * An inlet gives a NATS publisher every route of an exchange. It has three parts of the same name: a fanout exchange, a
 * queue, and a shovel from that queue to the exchange. The shovel is created first, because it proves that the other
 * two belong to an inlet. A guard in the virtual host's settings protects the queue and the exchange
 * (`core/src/ports/records/inlets.ts`).
 */
import { isDeepStrictEqual } from "node:util";
import { type InletGuard, inletGuardChange, inletGuardsIn, isRefusal, type Refusal } from "@amqp/core/ports";
import type { JsonObject, Management } from "@amqp/protocols";
import { checkWord, WORD_OCTETS } from "@amqp/translator";
import { sleep } from "@amqp/util";
import { type LimitedKind, lackOfRoom, type NamespaceLimits } from "../vhosts/quota.ts";
import { readEventProperties } from "./events/properties.ts";
import { findShovel, type Parameter, SHOVEL, storedShovels, toShovelParameter } from "./store.ts";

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
  /** Each of its messages gets these, such as the type that a framework requires. */
  readonly properties?: JsonObject;
}

export class InletError extends Error {}

function shovelOf({ vhost, name, exchange, properties }: Inlet): object {
  const uri = `amqp:///${encodeURIComponent(vhost)}`;
  const ends = { "src-uri": uri, "src-queue": name, "dest-uri": uri, "dest-exchange": exchange };
  return { ...ends, "reconnect-delay": 1, ...(properties && { "dest-publish-properties": properties }) };
}

/** Returns the inlet to which a shovel belongs, or undefined for any other shovel. */
export function toInlet({ vhost, name, value }: Parameter): Inlet | undefined {
  const { "dest-exchange": exchange, "dest-publish-properties": properties } = Object(value);
  const inlet = { vhost, name, exchange: String(exchange), ...(properties && { properties }) };
  return isDeepStrictEqual(value, shovelOf(inlet)) ? inlet : undefined;
}

/** The inlets of all virtual hosts. `root` is the virtual host `/`, which stores the shovels. */
export function inletsIn(root: Management): readonly Inlet[] {
  return storedShovels(root).flatMap((shovel) => toInlet(shovel) ?? []);
}

/** The inlets of one virtual host whose shovel was deleted. Their messages wait in their queues. */
export function inletsWithoutShovel(root: Management, management: Management, vhost: string): readonly Inlet[] {
  return guardedNames(management).flatMap((name) => {
    const guard = guardOf(management, name);
    if (guard === undefined || findInlet(root, vhost, name) !== undefined) return [];
    return { vhost, name, exchange: guard.exchange };
  });
}

/** The arguments of an inlet's queue. A NATS publish would not reach a stream queue. */
export function queueArgumentsIn({ settings }: Management): JsonObject {
  return settings?.metadata.defaultQueueType === "stream" ? { "x-queue-type": "classic" } : {};
}

function guardedNames({ settings }: Management): readonly string[] {
  return settings === undefined ? [] : [...inletGuardsIn(settings).keys()];
}

export function guardOf({ settings, inspector }: Management, name: string): InletGuard | undefined {
  const guard = settings && inletGuardsIn(settings).get(name);
  return guard?.queueId === inspector.idOf("queue", name) ? guard : undefined;
}

/** The guard comes first, so that no policy can drop the first messages. */
async function guardAndBind(management: Management, { name, exchange }: Inlet): Promise<void> {
  const guard = { queueId: management.inspector.idOf("queue", name) ?? 0, exchange };
  if (!isDeepStrictEqual(guardOf(management, name), guard))
    check(await management.changeSettings(inletGuardChange(name, guard)));
  check(await management.bind({ queue: name, exchange: name, key: "" }));
}

/** Guards and binds an inlet that was imported, or that is stored without a guard or a binding. @throws InletError */
export async function adoptInlet(management: Management, inlet: Inlet): Promise<void> {
  await management.sync();
  const hasExchange = management.exchanges().some(({ name, kind }) => name === inlet.name && kind === "fanout");
  if (hasExchange && guardOf(management, inlet.name)?.isClosed !== true) await guardAndBind(management, inlet);
}

/** Prepares the deletion of a virtual host. The exchanges go too, so that no restarting shovel stores a guard again. */
export async function dropInletGuards(management: Management): Promise<Refusal | undefined> {
  await management.sync();
  for (const name of guardedNames(management)) {
    const refusal =
      (await management.changeSettings(inletGuardChange(name))) ?? (await management.deleteExchange(name));
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function findInlet(root: Management, vhost: string, name: string): Inlet | undefined {
  return inletsIn(root).find((each) => each.vhost === vhost && each.name === name);
}

/**
 * Creates an inlet, or its missing parts. `management` is that of its virtual host. @throws InletError, InvalidShovel
 */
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
  readEventProperties(inlet.properties, "--properties");
  await Promise.all([root.sync(), management.sync()]);
  if (management.exchanges().some((each) => each.name === exchange && each.internal))
    throw new InletError(`the exchange ${exchange} is internal, and accepts no publishes`);
  const known = findInlet(root, vhost, name) ?? guardOf(management, name);
  if (known !== undefined && known.exchange !== exchange)
    throw new InletError(`the inlet ${name} feeds the exchange ${known.exchange}; delete it first`);
  const taken = findNamesake(root, management, inlet);
  if (taken !== undefined) throw new InletError(`the ${taken} ${name} exists; choose another name for the inlet`);
  const [lack] = PARTS.flatMap((kind) => lackOfRoom(management, limits, kind, known === undefined ? 1 : 0) ?? []);
  if (lack !== undefined) throw new InletError(lack);
  check(await root.changeSettings({ part: "parameters", set: toShovelParameter(root, vhost, name, shovelOf(inlet)) }));
  // The shovel declares a missing queue in the same way.
  const hasQueue = management.inspector.idOf("queue", name) !== undefined;
  const queue = hasQueue
    ? undefined
    : await management.declareQueue(name, { durable: true, arguments: queueArgumentsIn(management) });
  if (isRefusal(queue) && known === undefined) await deleteShovel(root, inlet);
  check(queue);
  check(await management.declareExchange(name, { type: "fanout", durable: true }));
  await management.sync();
  await guardAndBind(management, inlet);
}

/** Names the kind of an object that has the inlet's name and does not belong to it. */
function findNamesake(root: Management, management: Management, { vhost, name }: Inlet): string | undefined {
  const shovel = findShovel(root, vhost, name);
  if (shovel !== undefined) return toInlet(shovel) === undefined ? "shovel" : undefined;
  if (guardOf(management, name) !== undefined) return undefined;
  return (["queue", "exchange"] as const).find((kind) => management.inspector.idOf(kind, name) !== undefined);
}

/** Closes an inlet, and deletes it when its messages have been forwarded. @throws InletError */
export async function deleteInlet(
  root: Management,
  management: Management,
  vhost: string,
  name: string,
): Promise<void> {
  await Promise.all([root.sync(), management.sync()]);
  const inlet = findInlet(root, vhost, name);
  const guard = guardOf(management, name);
  if ((inlet ?? guard) === undefined) throw new InletError(`there is no inlet ${name} in vhost ${vhost}`);
  if (guard !== undefined) check(await management.changeSettings(inletGuardChange(name, { ...guard, isClosed: true })));
  check(await management.deleteExchange(name));
  const deadline = performance.now() + DRAIN_TIMEOUT_MS;
  for (;;) {
    const { ready = 0, unacked = 0 } = (await management.queue(name)) ?? {};
    if (ready + unacked === 0) break;
    if (inlet === undefined)
      throw new InletError(
        `the inlet ${name} is closed, but has no shovel to forward ${ready + unacked} of its messages; run inlet set again, or purge the queue ${name} first`,
      );
    if (performance.now() > deadline)
      throw new InletError(
        `the inlet ${name} is closed, but has not forwarded ${ready + unacked} of its messages; repeat this command later, or purge the queue ${name} first`,
      );
    await sleep(DRAIN_POLL_INTERVAL_MS);
  }
  if (inlet !== undefined) await deleteShovel(root, inlet);
  check(await management.changeSettings(inletGuardChange(name)));
  check(await management.deleteQueue(name, { ifEmpty: true }));
}

async function deleteShovel(root: Management, { vhost, name }: Inlet): Promise<void> {
  check(await root.changeSettings({ part: "parameters", clear: { component: SHOVEL, vhost, name } }));
}

function check(answer: Refusal | object | undefined): void {
  if (isRefusal(answer)) throw new InletError(answer.text);
}
