/**
 * Adds the copies for outlets to the plan of a message.
 *
 * Each exchange with an outlet that routes the message gets one copy on `<root>.$out.<exchange>.<key>`, unless the
 * message is stored on that exchange's own subject. An outlet's consumer reads both, and so gets each message once. No
 * queue reads the copies.
 *
 * A client's NATS login has no right to those subjects, so the gateway's login stores such a message, after a check of
 * the rights that the client would need without outlets.
 */
import type { Settings, Topology } from "@amqp/topology";
import { toName, toSubject, toWord } from "@amqp/translator";
import type { Publication, PublishSink } from "../ports/jetstream.ts";
import { outletRoot, outletsIn, outletTarget } from "../ports/outlets.ts";
import type { Route } from "../ports/virtual-host.ts";
import type { ExchangeGraph } from "./graph.ts";
import { type Plan, storingExchange } from "./plan.ts";
import type { PublishRights } from "./publish-rights.ts";
import type { Wait } from "./waiting-publishes.ts";

interface PlannedMessage {
  readonly hiddenKeys?: readonly string[] | undefined;
  readonly excluded?: ReadonlySet<string> | undefined;
}

export class OutletCopies {
  readonly #topology: Topology;
  readonly #graph: ExchangeGraph;
  readonly #rights: PublishRights | undefined;
  readonly #flushed: () => Promise<void>;
  #settings: Settings | undefined;
  #exchanges: ReadonlySet<string> = new Set();
  /** The channels and links whose latest message was stored by the gateway's login. Undefined until there is one. */
  #onGatewayLogin: WeakSet<object> | undefined;

  /** `rights` are those of a client's own NATS login. `flushed` resolves when all routed messages are answered. */
  constructor(
    topology: Topology,
    graph: ExchangeGraph,
    rights: PublishRights | undefined,
    flushed: () => Promise<void>,
  ) {
    this.#topology = topology;
    this.#graph = graph;
    this.#rights = rights;
    this.#flushed = flushed;
  }

  /** The words of the exchanges that have an outlet. */
  get exchanges(): ReadonlySet<string> {
    const settings = this.#topology.settings();
    if (settings !== this.#settings)
      this.#exchanges = new Set(outletsIn(settings).map(({ exchange }) => toWord("exchange", exchange)));
    this.#settings = settings;
    return this.#exchanges;
  }

  /** Whether even a plain publish has to ask {@link usesGatewayLogin}. */
  get maySwitchLogin(): boolean {
    return this.#rights !== undefined && (this.#onGatewayLogin !== undefined || this.exchanges.size > 0);
  }

  /** The subject that reaches only the outlets of this exchange. */
  subjectOf(exchange: string, { routingKey }: Route): string {
    return toSubject(toName(exchange), routingKey, outletRoot(this.#topology.root)) as string;
  }

  addTo(plan: Plan, { hiddenKeys, excluded }: PlannedMessage): Plan | Wait {
    const { exchanges } = this;
    if (exchanges.size === 0) return plan;
    const passed = plan.reach?.passed.filter((exchange) => exchanges.has(exchange)) ?? [];
    if (passed.length === 0) return plan;
    const lacksMessage = (exchange: string): boolean => excluded?.has(outletTarget(exchange)) !== true;
    let { subjects } = plan;
    let sharedOutlet = passed.find((exchange) => exchange === storingExchange(plan));
    // On the exchange's subject, the outlet would see the keys of `BCC`, or get a repeated message again.
    if (sharedOutlet !== undefined && (Boolean(hiddenKeys?.length) || !lacksMessage(sharedOutlet))) {
      subjects = (plan.subjectQueues ?? []).map((queue) => this.#graph.queueSubject(queue));
      sharedOutlet = undefined;
    }
    const outlets = passed.filter((exchange) => exchange !== sharedOutlet && lacksMessage(exchange));
    // If the login lacks a right, NATS denies the unchanged plan.
    const isPermitted = outlets.length === 0 || this.#permitsAll(plan.subjects);
    if (isPermitted !== true) return isPermitted === false ? plan : isPermitted;
    return { ...plan, subjects, outlets, sharedOutlet };
  }

  /**
   * Decides whether the gateway's login stores a client's message. NATS orders only the messages of one connection, so
   * a publisher changes the login only when its earlier messages are answered. It then stays with the gateway's, to
   * avoid further waits.
   */
  usesGatewayLogin(plan: Plan, sink: PublishSink): boolean | Wait {
    if (this.#rights === undefined) return false;
    const hasCopies = hasOutletCopies(plan);
    if (this.#onGatewayLogin === undefined && !hasCopies) return false;
    this.#onGatewayLogin ??= new WeakSet();
    const publishers = this.#onGatewayLogin;
    const publisher = typeof sink.publisher === "object" && sink.publisher !== null ? sink.publisher : sink;
    const usedIt = publishers.has(publisher);
    const usesIt = hasCopies || (usedIt && this.#permitsAll(plan.subjects));
    if (usesIt === usedIt || usesIt instanceof Promise) return usesIt;
    return this.#flushed().then(() => (usedIt ? publishers.delete(publisher) : publishers.add(publisher)));
  }

  /**
   * One write for an outlet or a priority level makes the gateway's login store the whole transaction, so NATS checks
   * none of the client's rights.
   */
  permitsTransaction(plans: readonly Plan[], listRecords: () => readonly Publication[]): boolean | Wait {
    if (this.#rights === undefined) return true;
    const records = listRecords();
    const clientRecords = records.filter(({ usesGatewayLogin }) => usesGatewayLogin !== true);
    const needsGateway = (plan: Plan): boolean =>
      hasOutletCopies(plan) || plan.subjects.some((subject) => this.#graph.isLevel(subject));
    if (clientRecords.length === records.length && !plans.some(needsGateway)) return true;
    const unchecked = plans.flatMap((plan) => (hasOutletCopies(plan) ? [] : plan.subjects));
    return this.#permitsAll([...unchecked, ...clientRecords.map(({ subject }) => subject)]);
  }

  /**
   * Whether the client may publish to these subjects. The right to a priority level was checked as that to its queue.
   */
  #permitsAll(subjects: readonly string[]): boolean | Wait {
    for (const subject of subjects) {
      const isPermitted = this.#graph.isLevel(subject) || (this.#rights?.permits(subject) ?? true);
      if (isPermitted !== true) return isPermitted;
    }
    return true;
  }
}

function hasOutletCopies({ outlets }: Plan): boolean {
  return outlets !== undefined && outlets.length > 0;
}
