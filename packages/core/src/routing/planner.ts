/**
 * Where a message goes: usually to the subject of its exchange and key, and JetStream gives it to the queues.
 *
 * A message is stored once if one subject reaches exactly its queues, and otherwise only as one copy for each queue.
 * Never both: a binding that is added meanwhile would give a queue the original and a copy. A message on another
 * subject than its own is stored with its origin, so that clients see the exchange and key of its publisher.
 *
 * Under the RabbitMQ profile every change of routing ends with a barrier, so a gateway that holds its lease routes from
 * its cache.
 */

import type { Queue, Topology } from "@amqp/topology";
import { serves } from "../ports/behaviours.ts";
import type { CommitOutcome } from "../ports/commit.ts";
import type { Publication } from "../ports/jetstream.ts";
import type { Route, RoutedMessage } from "../ports/virtual-host.ts";
import { type Admission, admitAll, checkLoads, type Load } from "./admission.ts";
import { holdForQuorumQueues } from "./delivery-time.ts";
import type { ExchangeGraph, Reach, Routes } from "./graph.ts";
import { keysByCopy } from "./hidden-keys.ts";
import type { Levels } from "./levels.ts";
import { bodySize, fitsInto, type Message, toDelayed } from "./message.ts";
import type { RoutingOptions } from "./options.ts";
import type { OutletCopies } from "./outlet-copies.ts";
import { type Plan, targetsOf } from "./plan.ts";
import type { PublishRights } from "./publish-rights.ts";
import type { SharedRouting } from "./shared-routing.ts";
import type { SideTargets } from "./side-targets.ts";
import type { Wait } from "./waiting-publishes.ts";

interface PlannerParts {
  readonly shared: SharedRouting;
  readonly graph: ExchangeGraph;
  readonly levels: Levels;
  readonly sides: SideTargets;
  readonly outlets: OutletCopies;
  /** Set if the gateway has to check a login's right to publish itself. */
  readonly rights: PublishRights | undefined;
}

const NONE: readonly never[] = [];
const UNREACHED: Reach = {
  queues: NONE,
  subject: undefined,
  via: undefined,
  passed: NONE,
  delays: undefined,
  readsProperties: false,
};

export class Planner {
  readonly #options: RoutingOptions;
  readonly #topology: Topology;
  readonly #shared: SharedRouting;
  readonly #graph: ExchangeGraph;
  readonly #levels: Levels;
  readonly #sides: SideTargets;
  readonly #outlets: OutletCopies;
  readonly #rights: PublishRights | undefined;
  /** The last arrival before the start of the latest completed sync. */
  #syncedUpTo = 0;

  constructor(options: RoutingOptions, { shared, graph, levels, sides, outlets, rights }: PlannerParts) {
    this.#options = options;
    this.#topology = options.topology;
    this.#shared = shared;
    this.#graph = graph;
    this.#levels = levels;
    this.#sides = sides;
    this.#outlets = outlets;
    this.#rights = rights;
  }

  /** Plans and admits the messages of a transaction. Returns their copies, or the reason why none is stored. */
  planAll(
    messages: readonly RoutedMessage[],
    arrival: number,
    records: () => readonly Publication[],
  ): readonly Publication[] | CommitOutcome | Wait {
    const publications: Publication[] = [];
    const loads = new Map<Admission, Load>();
    const plans: Plan[] = [];
    let isAtomic = true;
    for (const { route, others = NONE, ...message } of messages) {
      const routes: Routes = [route, ...others];
      // Further routes reach only the queues that the cache knows.
      if (others.length > 0 && arrival > this.#syncedUpTo) return this.#sync();
      const plan = this.syncFor(route, arrival) ?? this.plan(routes, message, arrival);
      if (plan instanceof Promise) return plan;
      if (plan.denied !== undefined) return "denied";
      isAtomic &&= !needsSideStream(plan);
      // The gateway's login stores a transaction that involves a priority level, so NATS may not check it.
      const isPermitted = this.#permitsAll(plan.subjects.filter((subject) => !this.#graph.isLevel(subject)));
      if (isPermitted !== true) return isPermitted === false ? "denied" : isPermitted;
      if (plan.full !== undefined && plan.full.length > 0) return "rejected";
      for (const admission of plan.queues?.flatMap((queue) => this.#shared.admissions.get(queue) ?? []) ?? []) {
        const before = loads.get(admission) ?? { messages: 0, bytes: 0 };
        loads.set(admission, { messages: before.messages + 1, bytes: before.bytes + bodySize(message) });
      }
      publications.push(...this.#toPublications(routes, message, plan));
      plans.push(plan);
      if (isAtomic) this.#shared.bypasses.record(plan, route.routingKey);
    }
    // The caller then stores the copies one by one, so it must learn of a full queue before any copy is stored.
    if (!isAtomic) return checkLoads(loads, arrival) ?? "not-atomic";
    const isPermitted = this.#outlets.permitsTransaction(plans, records);
    if (isPermitted !== true) return isPermitted === false ? "denied" : isPermitted;
    return admitAll(loads, arrival) ?? publications;
  }

  #toPublications(routes: Routes, message: Omit<RoutedMessage, "route">, plan: Plan): Publication[] {
    const origin = routes[0].subject;
    const shown = message.routed ?? { origin, isDeadLetter: false };
    const keysFor = this.hiddenKeysByCopy(routes, message);
    const publications = plan.subjects.map((subject, copy): Publication => {
      if (subject === origin && keysFor === undefined) return { ...message, subject };
      const routed = keysFor === undefined ? shown : { ...shown, hiddenKeys: keysFor(targetsOf(plan, copy)) };
      return { ...message, subject, routed, usesGatewayLogin: this.#graph.isLevel(subject) };
    });
    for (const exchange of plan.outlets ?? NONE)
      publications.push({
        ...message,
        subject: this.#outlets.subjectOf(exchange, routes[0]),
        routed: shown,
        usesGatewayLogin: true,
      });
    return publications;
  }

  hiddenKeysByCopy(routes: Routes, message: Message): ReturnType<typeof keysByCopy> | undefined {
    if (!message.hiddenKeys?.length) return undefined;
    return keysByCopy(
      message.hiddenKeys,
      routes,
      (route) => this.#graph.reach([route], message, message.due?.hasWaited).queues,
    );
  }

  /** Starts a sync if the cache may lack a confirmed binding that decides where the message is stored. */
  syncFor({ exchange, routingKey, subject, hasAlternate }: Route, arrival: number): Wait | undefined {
    if (arrival <= this.#syncedUpTo) return undefined;
    const isCertain = serves(this.#options.profile, "routing-barrier")
      ? this.#options.holdsLease()
      : hasAlternate !== true || this.#topology.routes(exchange, routingKey, subject);
    return isCertain ? undefined : this.#sync();
  }

  async #sync(): Promise<void> {
    await undefined; // the other messages of this tick share the request
    const upTo = this.#shared.arrivals;
    await this.#topology.sync();
    this.#syncedUpTo = Math.max(this.#syncedUpTo, upTo);
  }

  /**
   * Every message passes here under the RabbitMQ profile, however it was published. Stores nothing, so it can be
   * repeated.
   */
  plan(routes: Routes, message: Message, arrival: number): Plan | Wait {
    const origin = routes[0].subject;
    const expires = this.expires(message);
    if (expires) this.#options.expiring(this.#graph.reach(routes, message, message.due?.hasWaited).queues);
    if (!this.#needsQueues(routes, message)) return { subjects: [origin], expires };
    const reach =
      routes[0].dueAt === undefined ? this.#graph.reach(routes, message, message.due?.hasWaited) : UNREACHED;
    const admitted = this.#admitting(reach.queues, message, arrival);
    if (admitted instanceof Promise) return admitted;
    const { full } = admitted;
    const timed =
      routes[0].deliveryTime === undefined
        ? undefined
        : holdForQuorumQueues(this.#topology, routes, message, admitted.queues);
    const queues = timed?.queues ?? admitted.queues;
    const { byQueue } = this.#sides;
    const streams =
      byQueue.size === 0 ? NONE : queues.map((queue) => byQueue.get(queue)).filter((each) => each !== undefined);
    const others = streams.length === 0 ? queues : queues.filter((queue) => !byQueue.has(queue));
    const shared = queues.length === reach.queues.length ? reach.subject : undefined;
    const subjects = streams.length > 0 && others.length === 0 ? NONE : this.#place(others, shared, message);
    if (subjects instanceof Promise) return subjects;
    const postponed = toDelayed(routes, message, reach);
    const delayed = timed === undefined ? postponed : [...postponed, ...timed.held];
    const plan = { subjects, streams, delayed, queues, subjectQueues: others, full, reach, expires };
    if (this.#rights === undefined || message.isDeadLetter === true) return this.#outlets.addTo(plan, message);
    // A rejected message can become a dead letter, which the gateway's login stores.
    const unstored = full.map(({ name }) => reach.subject ?? this.#graph.queueSubject(name));
    for (const subject of [...routes.map((route) => route.subject), ...unstored]) {
      const isCheckedByNats = subjects.length === 1 && subjects[0] === subject && !needsSideStream(plan);
      const isPermitted = isCheckedByNats || this.#rights.permits(subject);
      if (isPermitted !== true) return isPermitted === false ? { subjects: [], denied: subject } : isPermitted;
    }
    return this.#outlets.addTo(plan, message);
  }

  /** Removes the excluded queues, and separates the full ones. */
  #admitting(
    reached: readonly string[],
    message: Message,
    arrival: number,
  ): Required<Pick<Plan, "queues" | "full">> | Wait {
    if (this.#shared.admissions.size === 0 && message.excluded === undefined) return { queues: reached, full: [] };
    const queues: string[] = [];
    const full: Queue[] = [];
    const waits: Wait[] = [];
    for (const queue of reached) {
      if (message.excluded?.has(queue) === true) continue;
      const admission = this.#shared.admissions.get(queue);
      const fits = admission && fitsInto(admission, message, arrival);
      if (fits instanceof Promise) waits.push(fits);
      else if (admission === undefined || fits === true) queues.push(queue);
      else full.push(admission.queue);
    }
    return waits.length > 0 ? Promise.all(waits) : { queues, full };
  }

  /**
   * Checks whether a publish needs the list of its queues. False if the message is stored on its own subject, whichever
   * queues that reaches.
   */
  #needsQueues(routes: Routes, message: Message): boolean {
    const { directSubjects } = this.#sides;
    if (this.#shared.admissions.size > 0 || (directSubjects.size > 0 && directSubjects.has(routes[0].subject)))
      return true;
    return (
      routes.length > 1 ||
      routes[0].dueAt !== undefined ||
      routes[0].deliveryTime !== undefined ||
      message.excluded !== undefined ||
      (message.hiddenKeys !== undefined && this.#outlets.exchanges.has(routes[0].exchange)) ||
      !this.#graph.isPlain(routes[0]) ||
      this.#priorityOf(message) !== undefined
    );
  }

  /**
   * Maps the target queues of a message to the subjects of its stored copies. `shared` reaches exactly these queues.
   */
  #place(queues: readonly string[], shared: string | undefined, message: Message): readonly string[] | Wait {
    const plain = shared === undefined ? queues.map((queue) => this.#graph.queueSubject(queue)) : [shared];
    const priority = this.#priorityOf(message);
    if (priority === undefined) return plain;
    // The gateway's login stores into levels. A login that may not publish the message without a priority is left for
    // NATS to deny.
    const isPermitted = message.isDeadLetter === true || this.#permitsAll(plain);
    if (isPermitted !== true) return isPermitted === false ? plain : isPermitted;
    const targets = this.#levels.targets(queues, priority);
    return targets instanceof Promise ? targets : (targets?.map((queue) => this.#graph.queueSubject(queue)) ?? plain);
  }

  /** The time of storage is arbitrary here: it only makes an absolute expiry time count too. */
  expires({ properties, format = "amqp-0-9-1" }: Message): boolean {
    return this.#options.codec.expirationOf(properties, format, 0) !== undefined;
  }

  #priorityOf(message: Message): number | undefined {
    return serves(this.#options.profile, "priorities") ? this.#options.codec.priorityOf(message) : undefined;
  }

  #permitsAll(subjects: readonly string[]): boolean | Wait {
    for (const subject of subjects) {
      const isPermitted = this.#rights?.permits(subject) ?? true;
      if (isPermitted !== true) return isPermitted;
    }
    return true;
  }
}

function needsSideStream({ streams = NONE, delayed = NONE }: Plan): boolean {
  return streams.length + delayed.length > 0;
}
