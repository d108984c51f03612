// The laws. They need no model of the broker: each compares what an operator saw before and after a step.
import { isDeepStrictEqual } from "node:util";
import type { Reply } from "../../harness/gateways/http.ts";
import type { Shovel } from "./shovels.ts";
import { sum } from "./sum.ts";
import { type Discard, type Place, type Topology, type View, Violation } from "./view.ts";

/** A request that was answered, or a client's step, which has no reply. */
export interface Change {
  readonly method: string;
  readonly path: string;
  // biome-ignore lint/suspicious/noExplicitAny: each law knows the shape of its route's JSON
  readonly body: any;
  readonly reply?: Reply;
  readonly before: View;
  readonly after: View;
  /** Messages were on their way, or a gateway has restarted, so that `before` is outdated. */
  readonly isOutdated: boolean;
}

const NOWHERE: Place = { ready: 0, unacked: 0, listed: [] };
/** The reasons for which a policy with that key may drop a message. */
const DROPPING_KEYS: Readonly<Record<string, string>> = { maxlen: "max-length", expired: "message-ttl" };

export class Ledger {
  /** The confirmed messages that nobody has received or asked to discard. */
  readonly #owed = new Set<string>();
  /** The messages that are owed only once they are in a queue, because their source is at most once. */
  readonly #unconfirmed = new Set<string>();
  /** The ids in the stream, by their sequence. */
  readonly #stored = new Map<number, string>();
  /** The places of the Service Bus messages that a receiver has locked. */
  readonly #locked = new Map<string, string>();
  readonly #received = new Set<string>();
  readonly #knownDiscards = new Set<string>();
  /** How many messages were discarded on request while no list could show their ids. */
  #unnamed = 0;
  #mayHaveExpired = false;

  confirmed(id: string, streamSequence?: number): void {
    // A shovel can deliver a message before its publisher has the confirm.
    if (!this.#received.has(id)) this.#owed.add(id);
    if (streamSequence !== undefined) this.#stored.set(streamSequence, id);
  }

  sentAtMostOnce(id: string): void {
    this.#unconfirmed.add(id);
  }

  received(id: string): void {
    this.#received.add(id);
    this.#owed.delete(id);
  }

  locked(id: string, path: string): void {
    this.#locked.set(id, path);
  }

  /** @throws Violation */
  check(change: Change): void {
    const discards = change.after.discards.filter((each) => !this.#knownDiscards.has(JSON.stringify(each)));
    for (const each of discards) this.#knownDiscards.add(JSON.stringify(each));
    const isStill = isUndisturbed(change, discards);
    const status = change.reply?.status ?? 0;
    // A full target ends a move or a repair, which must still report how far it came.
    const [, moved] = /^stopped after (\d+) of .* is full/.exec(change.reply?.body?.reason) ?? [];
    if (change.reply !== undefined && moved !== undefined)
      this.#checkRequest({ ...change, reply: { ...change.reply, body: { moved: Number(moved) } } }, discards, isStill);
    else if (status >= 500) throw new Violation(`the request failed: ${JSON.stringify(change.reply?.body)}`);
    else if (status > 0 && status < 300) this.#checkRequest(change, discards, isStill);
    if (status > 0 && isStill) checkOtherPlaces(change, discards);
    for (const discard of discards) if (isAskedFor(discard, change)) this.#owed.delete(discard.message_id ?? "");
    if (change.method === "restart" && mayDrop(change)) this.#unnamed += hiddenIn(change.before);
    checkUnroutedCount(change, discards);
    checkPauses(change);
    this.#checkConservation(change.after);
  }

  /** An expired message behind the head is counted, but neither listed nor discarded yet. */
  #expiredIn({ ready, listed }: Place): number {
    return this.#mayHaveExpired ? ready - listed.length : 0;
  }

  /** Every confirmed message is received, is within reach, or was discarded on request. */
  #checkConservation(view: View): void {
    const inPlaces = view.places.values().flatMap(({ listed }) => listed.map(({ id }) => id));
    const listed = new Set([...inPlaces, ...view.stored.map((sequence) => this.#stored.get(sequence) ?? "")]);
    for (const id of listed) if (this.#unconfirmed.delete(id)) this.#owed.add(id);
    const missing = this.#owed.difference(listed);
    this.#mayHaveExpired ||= view.topology.policies.some((definition) => "message-ttl" in definition);
    const expired = sum(view.places.values().map((place) => this.#expiredIn(place)));
    const explained = hiddenIn(view) + view.delayed + expired + this.#unnamed;
    if (missing.size > explained)
      throw new Violation(
        `messages are lost: ${[...missing].join(" ")} are not listed, and only ${explained} are counted`,
      );
  }

  /** A request discards only the messages that it names, and its report equals the change. */
  #checkRequest(change: Change, discards: readonly Discard[], isStill: boolean): void {
    const { method, path, body, reply, before, after } = change;
    const [, place = "", verb = ""] = /^((?:queues\/[^/]+|servicebus)\/[^/?]+)\/?(\w*)/.exec(path) ?? [];
    const [was, is] = [before.places.get(place) ?? NOWHERE, after.places.get(place) ?? NOWHERE];
    const deleted = Number(reply?.headers.get("deleted-messages"));
    const expect = (what: string, actual: unknown, expected: unknown) => {
      if (isStill && !isDeepStrictEqual(actual, expected))
        throw new Violation(`${what} is ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`);
    };
    const drop = (count: number, named: Place["listed"]) => {
      const known = isStill ? named : [];
      for (const { id } of known) this.#owed.delete(id);
      this.#unnamed += Math.max(0, count - known.length);
    };
    const unlocked = was.listed.filter(({ id }) => this.#locked.get(id) !== place);

    // As differences.md says, the report leaves these out.
    if (method === "DELETE") this.#unnamed += this.#expiredIn(was);
    if (method === "DELETE" && place !== "" && verb === "") {
      const parts = [...before.places].filter(([each]) => each === place || each.startsWith(`${place}%2F`));
      expect("the report", deleted, sum(parts.map(([, { ready, unacked }]) => ready + unacked)));
      drop(
        deleted,
        parts.flatMap(([, { listed }]) => listed),
      );
    } else if (verb === "contents") {
      expect("the report", deleted, was.ready);
      drop(deleted, was.listed);
    } else if (verb === "get") {
      const ids: string[] = reply?.body.map(({ payload }: { payload: string }) => payload);
      expect(
        "the answer",
        ids,
        idsOf(was.listed.slice(0, was.isPaused && body.ackmode === "ack_requeue_false" ? 0 : body.count)),
      );
      if (body.ackmode === "ack_requeue_true") expect("the queue", is.listed, was.listed);
      else for (const id of ids) this.received(id);
    } else if (verb === "discard" || verb === "move" || verb === "repair") {
      const left = was.listed.filter((each) => !is.listed.some(({ sequence }) => sequence === each.sequence));
      const sequences = body.sequences ?? (body.sequence && [body.sequence]);
      const named = (verb === "discard" ? was.listed : unlocked).filter(
        (each) => sequences?.includes(each.sequence) ?? true,
      );
      expect("the report", reply?.body.moved, left.length);
      expect(
        "what has left unasked",
        idsOf(left.filter((each, index) => !named.includes(each) || index >= body.count)),
        [],
      );
      if (verb === "discard") drop(reply?.body.moved, left);
    } else if (method === "PUT" && was.properties !== undefined && verb === "") {
      const edited = Object.entries(body.properties ?? {}).map(([name, value]) => [name, `${value}`]);
      expect("the entity", is.properties, { ...was.properties, ...Object.fromEntries(edited) });
      if (body.properties?.ForwardTo === place.split("/")[1]) throw new Violation("an entity forwards to itself");
    } else if (method === "DELETE" && path.endsWith("/later")) {
      expect("the report", deleted, before.delayed);
      this.#unnamed += deleted;
    } else if (method === "DELETE" && path.startsWith("outlets/")) {
      expect("the report", deleted, before.topology.outlets[0]?.messages_ready);
    } else if (/^(operator-)?policies\/|^definitions\//.test(path) && discards.every(isOfLimit)) {
      const isExact = [before, after].every(({ topology }) => topology.policies.length <= 1);
      if (isExact) expect("the report", deleted, discards.filter(({ outcome }) => outcome === "dropped").length);
    }
  }
}

const idsOf = (listed: Place["listed"]) => listed.map(({ id }) => id);
const hiddenIn = ({ places }: View) => sum(places.values().map(({ unacked }) => unacked));
const isOfLimit = ({ reason, outcome }: Discard) => reason === "maxlen" && /^(dropped|dead_lettered)$/.test(outcome);
const topologiesOf = ({ before, after }: Change) => [before.topology, after.topology];
const hasPolicy = (change: Change, key: string | undefined) =>
  topologiesOf(change).some(({ policies }) => policies.some((definition) => `${key}` in definition));
/** The list of discards ends with a gateway, and the messages that its stop returns can exceed a limit. */
const mayDrop = (change: Change) => Object.values(DROPPING_KEYS).some((key) => hasPolicy(change, key));

/** Whether only the step itself has moved messages. */
function isUndisturbed(change: Change, discards: readonly Discard[]): boolean {
  const { path, before, after, isOutdated } = change;
  const progressOf = ({ shovels, places }: View) => ({
    shovels: shovels.map(({ name, forwarded, unrouted, pending }) => [name, forwarded, unrouted, pending]),
    forwarding: [...places.values()].some(({ properties }) => properties?.ForwardTo),
  });
  const [was, is] = [progressOf(before), progressOf(after)];
  const isOfPolicy = /policies|definitions/.test(path);
  return (
    !isOutdated &&
    isDeepStrictEqual(was.shovels, is.shovels) &&
    // A shovel that starts again counts from zero, or has already finished.
    !/shovel|^definitions$/.test(path) &&
    !(path.startsWith("servicebus") && (was.forwarding || is.forwarding) && /move|repair|send/.test(path)) &&
    !hasPolicy(change, "message-ttl") &&
    (isOfPolicy || !discards.some(({ reason }) => reason === "maxlen"))
  );
}

/** A request takes messages only from the place that it names, and a refused one from none. */
function checkOtherPlaces({ path, reply, before, after }: Change, discards: readonly Discard[]): void {
  const isRefused = (reply?.status ?? 0) >= 300;
  for (const [place, { listed }] of before.places) {
    const isNamed = path.startsWith(place.split("%2F")[0] ?? "");
    const isLimited = discards.some(({ name, reason }) => reason === "maxlen" && place.endsWith(`/${name}`));
    // A queue that forwards is emptied as soon as its target exists. A move reports how far it came.
    const isForwarding = after.places.get(place)?.properties?.ForwardTo;
    if ((isNamed && (!isRefused || path.endsWith("/move"))) || isLimited || isForwarding) continue;
    const now = after.places.get(place) ?? NOWHERE;
    const kept = idsOf(now.listed.filter((each) => listed.some(({ sequence }) => sequence === each.sequence)));
    if (!isDeepStrictEqual(kept, idsOf(listed)))
      throw new Violation(`${place} has changed from ${idsOf(listed).join(" ")} to ${idsOf(now.listed).join(" ")}`);
  }
}

function isAskedFor({ name, reason, outcome }: Discard, change: Change): boolean {
  if (outcome === "dead_lettered") return false;
  if (reason !== "unroutable") return hasPolicy(change, DROPPING_KEYS[reason]);
  const saved = [change.body?.value, change.body?.parameters?.[0].value].filter(Boolean);
  const shovels: Shovel[] = [...topologiesOf(change).flatMap((each) => Object.values(each.shovels)), ...saved];
  return topologiesOf(change).some(
    (topology) =>
      hasOutlet(topology, name) ||
      shovels.some((shovel) => shovel["dest-exchange"] === name && mayDropUnrouted(shovel, topology)),
  );
}

/** The exchanges behind this one: e0 can lead to e1. */
function reachOf({ bindings, policies }: Topology, exchange: string): readonly string[] {
  const hasAlternate = policies.some((definition) => "alternate-exchange" in definition);
  const leadsOn = hasAlternate || bindings.some(({ destination }) => destination === "e1");
  return exchange === "e0" && leadsOn ? ["e0", "e1"] : [exchange];
}

function hasOutlet(topology: Topology, exchange: string): boolean {
  return topology.outlets.some((outlet) => reachOf(topology, exchange).includes(outlet.exchange));
}

/** A shovel may drop a message only if its publisher's key or headers may be unbound on purpose. */
function mayDropUnrouted(shovel: Shovel, topology: Topology): boolean {
  const exchange = `${shovel["dest-exchange"]}`;
  const isLocal = `${shovel["dest-uri"]}`.startsWith("amqp:///");
  if ("dest-exchange-key" in shovel && !(isLocal && exchange === "e2")) return false;
  const isBound = topology.bindings.some(
    ({ source, destination }) => reachOf(topology, exchange).includes(source) && destination.startsWith("q"),
  );
  return isBound || !isLocal || !("src-queue" in shovel || "src-stream" in shovel);
}

/** The shovels count each message that they have passed to no receiver. */
function checkUnroutedCount(change: Change, discards: readonly Discard[]): void {
  const { path, before, after, isOutdated } = change;
  const isSame = isDeepStrictEqual(before.topology.shovels, after.topology.shovels);
  // Each of these can make a shovel start again.
  if (isOutdated || !isSame || change.method === "DELETE" || /shovel|^definitions$/.test(path)) return;
  if (topologiesOf(change).some(({ outlets }) => outlets.length > 0)) return;
  const [was, is] = [before, after].map(({ shovels }) => sum(shovels.map(({ unrouted = 0 }) => unrouted)));
  const dropped = discards.filter(({ reason, message_id }) => reason === "unroutable" && message_id).length;
  if ((is ?? 0) - (was ?? 0) !== dropped)
    throw new Violation(`the shovels count ${(is ?? 0) - (was ?? 0)} of ${dropped} unroutable messages`);
}

/** A paused shovel forwards nothing, and a paused queue delivers nothing. */
function checkPauses({ before, after, isOutdated }: Change): void {
  for (const { name, state, forwarded = 0 } of after.shovels) {
    const was = before.shovels.find((each) => each.name === name);
    if (state === "paused" && was?.state === "paused" && forwarded > (was.forwarded ?? 0))
      throw new Violation(`the paused shovel ${name} has forwarded messages`);
  }
  for (const [path, { isPaused, unacked }] of after.places) {
    const was = before.places.get(path);
    if (isPaused && was?.isPaused && !isOutdated && unacked > was.unacked)
      throw new Violation(`the paused queue ${path} has delivered messages`);
  }
}
