// What an operator can see of one seed's virtual host, stream and entities.
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { PATIENCE } from "../../harness/patience.ts";
import type { Shovel } from "./shovels.ts";
import type { Site } from "./site.ts";
import { ENTITIES } from "./topology.ts";

/** A shovel that cannot go on tries again each second. */
const RETRY_MS = 1_300;
const POLL_MS = 150;
const MAX_LISTED = 500;

export interface Place {
  /** Its count, which includes expired messages behind the head. */
  readonly ready: number;
  readonly unacked: number;
  readonly isPaused?: boolean;
  readonly listed: readonly { readonly id: string; readonly sequence: number }[];
  readonly properties?: Readonly<Record<string, string>>;
}

export interface Discard {
  readonly name: string;
  readonly reason: string;
  readonly outcome: string;
  readonly message_id?: string;
}

export interface ShovelState {
  readonly name: string;
  readonly state: string;
  readonly reason?: string;
  readonly paused?: true;
  readonly forwarded?: number;
  readonly unrouted?: number;
  readonly pending?: number;
  readonly src_uri?: string;
  readonly src_queue?: string;
  readonly src_stream?: string;
}

export interface View {
  /** The queues and entities by their paths in the API. */
  readonly places: ReadonlyMap<string, Place>;
  /** The sequences that the stream still has. */
  readonly stored: readonly number[];
  readonly delayed: number;
  readonly shovels: readonly ShovelState[];
  readonly discards: readonly Discard[];
  readonly topology: Topology;
}

export interface Topology {
  readonly exchanges: readonly string[];
  readonly bindings: readonly { readonly source: string; readonly destination: string }[];
  readonly policies: readonly Readonly<Record<string, unknown>>[];
  readonly outlets: readonly { readonly exchange: string; readonly messages_ready: number }[];
  readonly shovels: Readonly<Record<string, Shovel>>;
}

/** Whether it is the queue of a shovel from another broker's exchange. Nobody else may read it. */
export const isTemporary = (path: string) => /\/amq\.gen-(?!shovel)/.test(path);

export class Violation extends Error {}

export class Viewer {
  readonly #site: Site;
  readonly #vhost: string;

  constructor(site: Site, vhost: string) {
    this.#site = site;
    this.#vhost = vhost;
  }

  /** Waits until two looks agree, and every shovel does what its state says. */
  async settled(): Promise<View> {
    const deadline = performance.now() + PATIENCE / 4;
    for (let counts = await this.#counts(), earlier: unknown; ; earlier = counts, counts = await this.#counts()) {
      const busy = counts.shovels.find((shovel) => isBusy(shovel, counts, this.#vhost));
      const view = busy === undefined && isDeepStrictEqual(counts, earlier) ? await this.#complete(counts) : undefined;
      const unbound = view?.shovels.find((shovel) => isUnbound(shovel, view.topology));
      if (view !== undefined && unbound === undefined) return view;
      if (performance.now() > deadline) {
        const law = busy ? "a shovel does not forward" : unbound ? "nothing collects for a shovel" : "it never settles";
        throw new Violation(`${law}: ${JSON.stringify(busy ?? unbound ?? counts.shovels)}`);
      }
      const isStuck = counts.shovels.some(({ state }) => state === "blocked" || state === "terminated");
      await sleep((isStuck && busy === undefined) || unbound !== undefined ? RETRY_MS : POLL_MS);
    }
  }

  async #get(path: string) {
    const { status, body } = await this.#site.http().ask("GET", path);
    if (status !== 200 && status !== 404) throw new Violation(`GET ${path}: ${status} ${JSON.stringify(body)}`);
    return status === 200 ? body : undefined;
  }

  async #counts() {
    const vhost = this.#vhost;
    const states: ShovelState[] = await this.#get(`shovels/${vhost}`);
    const places = new Map<string, Omit<Place, "listed">>();
    for (const { name } of await this.#get(`queues/${vhost}?columns=name`)) {
      const queue = await this.#get(`queues/${vhost}/${name}`);
      if (queue === undefined) continue;
      const { messages_ready: ready, messages_unacknowledged: unacked, state } = queue;
      places.set(`queues/${vhost}/${name}`, { ready, unacked, isPaused: state === "paused" });
    }
    const { state } = await this.#site.manager.streams.info(vhost, { deleted_details: true });
    const sequences = Array.from({ length: state.last_seq }, (_, index) => index + 1);
    return {
      places,
      stored: sequences.filter((each) => each >= state.first_seq && !state.deleted?.includes(each)),
      // The reason of a shovel that fails in two ways can alternate.
      shovels: states.map(({ reason: _, ...state }) => ({ ...state, timestamp: undefined })),
    };
  }

  async #complete({ places: counted, ...counts }: Counts): Promise<View> {
    const vhost = this.#vhost;
    const list = async (path: string) =>
      ((await this.#get(`${path}/peek?count=${MAX_LISTED}`)) ?? []).map(
        ({ payload, sequence }: { payload: string; sequence: number }) => ({ id: payload, sequence }),
      );
    const places = new Map<string, Place>();
    for (const [path, place] of counted) {
      const hidden = { ready: 0, unacked: place.ready + place.unacked, listed: [] };
      places.set(path, isTemporary(path) ? hidden : { ...place, listed: place.ready > 0 ? await list(path) : [] });
    }
    for (const path of ENTITIES.map((name) => `servicebus/${name.replace("$V", vhost)}`)) {
      const entity = await this.#get(path);
      if (entity === undefined) continue;
      const listed = entity.active > 0 ? await list(path) : [];
      places.set(path, { ready: listed.length, unacked: 0, listed, properties: entity.properties });
      for (const [part, count] of [
        ["$DeadLetterQueue", entity.dead_letters],
        ["$Transfer%2F$DeadLetterQueue", entity.transfer_dead_letters],
      ])
        if (count > 0)
          places.set(`${path}%2F${part}`, { ready: count, unacked: 0, listed: await list(`${path}%2F${part}`) });
    }
    const topology = await this.#topology();
    const delayed = topology.exchanges.includes("later")
      ? await this.#get(`exchanges/${vhost}/later/delayed`)
      : undefined;
    const discards = await this.#get(`discards/${vhost}?count=1000`);
    return { ...counts, places, delayed: delayed?.messages ?? 0, discards, topology };
  }

  async #topology(): Promise<Topology> {
    const vhost = this.#vhost;
    const lists = ["exchanges", "bindings", "policies", "operator-policies", "outlets", "parameters/shovel"];
    const [exchanges, bindings, policies, operatorPolicies, outlets, shovels] = await Promise.all(
      lists.map((list) => this.#get(`${list}/${vhost}`)),
    );
    return {
      exchanges: exchanges.map(({ name }: { name: string }) => name),
      bindings,
      policies: [...policies, ...operatorPolicies].map(({ definition }) => definition),
      outlets,
      shovels: Object.fromEntries(shovels.map(({ name, value }: { name: string; value: Shovel }) => [name, value])),
    };
  }
}

interface Counts extends Pick<View, "stored" | "shovels"> {
  readonly places: ReadonlyMap<string, Omit<Place, "listed">>;
}

function isBusy(
  { state, paused, pending, src_queue, src_stream }: ShovelState,
  { places, stored }: Counts,
  vhost: string,
) {
  const queue = places.get(`queues/${vhost}/${src_queue}`);
  const waiting = src_stream !== undefined ? stored.length : queue?.isPaused ? 0 : queue?.ready;
  const isSwitching = paused ? state === "running" || state === "blocked" : state === "paused";
  return state === "starting" || isSwitching || (state === "running" && (pending ?? 0) + (waiting ?? 0) > 0);
}

/** A saved shovel collects the messages of its exchange, whatever the state of its destination. */
function isUnbound({ name, state }: ShovelState, { shovels, exchanges, bindings }: Topology): boolean {
  const { "src-exchange": exchange, "src-uri": uri, "reconnect-delay": delay } = shovels[name] ?? {};
  // One that has failed, and may not reconnect, cannot follow a deletion.
  if ((state === "terminated" && delay === 0) || !`${uri}`.startsWith("amqp:///")) return false;
  return exchanges.includes(`${exchange}`) && !bindings.some(({ source }) => source === exchange);
}
