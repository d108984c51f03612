/**
 * Transactions: messages that are published and deliveries that end, all together or not at all.
 *
 * The stream stores the messages as one batch (`StreamPublisher.publishAll`), with a record for each acknowledged
 * message: an empty message on `<root>.$txn.<queue>.<sequence>`, which is in no queue. The acknowledgements follow. If
 * they are lost with the gateway or a server, the queue's takeover finds the records and repeats them. If the message
 * still went to another client, that client's transaction fails, because a subject takes only one record. The trim
 * keeps a record for as long as its queue may need it.
 *
 * The commit of an earlier holder may still be on its way to NATS. So a transaction that acknowledges a redelivered
 * message first stores a marker on `<root>.$txn.<queue>.keep.<id>`, and the trim keeps the records behind a recent
 * marker.
 */
import { randomUUID } from "node:crypto";
import { isLiteralSubject } from "@amqp/jetstream/util";
import type { Topology } from "@amqp/topology";
import { nextTurn } from "@amqp/util";
import type { CommitOutcome, Settlement } from "../ports/commit.ts";
import type { LoginJetStream } from "../ports/jetstream.ts";
import { MAX_TRANSACTION_MESSAGES, type Publication, splitConsumerName } from "../ports/jetstream.ts";

/** No exchange has this name, since none contains a `$`. */
const RECORD_TOKEN = "$txn";
const MARKER_TOKEN = "keep";
const NO_PROPERTIES = new Uint8Array(0);

/** The records of a transaction's acknowledgements. A client may state a delivery's outcome more than once. */
export function recordsOf(topology: Topology, settlements: readonly Settlement[]): readonly Publication[] {
  const removed = settlements.filter(needsRecord);
  const queues = new Map(removed.map((each) => [recordSubject(topology.root, each), each.delivery.queue]));
  return [...queues].map(([subject, queue]) => toRecord(topology, subject, queue));
}

function toRecord(topology: Topology, subject: string, queue: string): Publication {
  const usesGatewayLogin = topology.queue(queue)?.level !== undefined;
  return { subject, properties: NO_PROPERTIES, body: [], first: true, usesGatewayLogin };
}

/** A discarded delivery gets no record: it may be dead-lettered first, and is redelivered if that is interrupted. */
function needsRecord({ outcome, delivery }: Settlement): boolean {
  return outcome === "complete" && !delivery.isRetained;
}

function recordSubject(root: string, { delivery: { queue, sequence } }: Settlement): string {
  return `${root}.${RECORD_TOKEN}.${queue}.${sequence}`;
}

/** `holdsLease`: whether this gateway may acknowledge, in this tick. */
export async function commit(
  {
    jetstream,
    topology,
    holdsLease,
  }: { readonly jetstream: LoginJetStream; readonly topology: Topology; holdsLease(): boolean },
  publications: readonly Publication[],
  settlements: readonly Settlement[],
): Promise<CommitOutcome> {
  const { root } = topology;
  const isHeld = (): boolean => holdsLease() && settlements.every(({ delivery }) => delivery.isPending);
  if (!isHeld()) return "lost";
  const removed = settlements.filter(needsRecord);
  const records = recordsOf(topology, settlements);
  if (publications.length + records.length > MAX_TRANSACTION_MESSAGES) return "too-many";
  const contested = removed.find(({ delivery }) => delivery.redelivered)?.delivery.queue;
  if (contested !== undefined) {
    // Not in the batch, which may already have as many messages as the server allows.
    const subject = `${root}.${RECORD_TOKEN}.${contested}.${MARKER_TOKEN}.${randomUUID()}`;
    const outcome = await jetstream.publishAll([toRecord(topology, subject, contested)]);
    if (outcome !== "stored") return outcome === "unknown" || outcome === "late" ? "refused" : outcome;
    if (!isHeld()) return "lost";
  }
  if (publications.length + records.length > 0) {
    const outcome = await jetstream.publishAll([...publications, ...records]);
    if (outcome === "late") {
      await endCommitted(jetstream, root, removed);
      return "lost";
    }
    if (outcome !== "stored") return outcome;
  }
  for (const { delivery, outcome, properties } of settlements) delivery.settle(outcome, properties);
  return "stored";
}

/** Ends those deliveries whose messages another transaction has acknowledged: they must not come again. */
async function endCommitted(
  jetstream: LoginJetStream,
  root: string,
  settlements: readonly Settlement[],
): Promise<void> {
  const queues = [...new Set(settlements.map(({ delivery }) => delivery.queue))];
  const all = new Map(
    await Promise.all(queues.map(async (queue) => [queue, await readCommitted(jetstream, root, queue)] as const)),
  );
  for (const { delivery } of settlements) {
    if (all.get(delivery.queue)?.has(delivery.sequence)) delivery.settle("complete");
  }
}

/** The messages of a queue that transactions have acknowledged, as far as there are records. */
export async function readCommitted(
  jetstream: LoginJetStream,
  root: string,
  queue: string,
): Promise<ReadonlySet<number>> {
  const subjects = await jetstream.subjectsOn(`${root}.${RECORD_TOKEN}.${queue}.*`);
  const sequences = subjects.map((subject) => Number(subject.slice(subject.lastIndexOf(".") + 1)));
  return new Set(sequences.filter(Number.isSafeInteger));
}

/**
 * Reads like {@link readCommitted}. The takeovers of one turn share a request, until one finds that their virtual host
 * has transactions.
 */
export class CommittedReads {
  readonly #jetstream: LoginJetStream;
  readonly #next: Map<string, Promise<boolean>> = new Map();
  readonly #rootsWithRecords: Set<string> = new Set();

  constructor(jetstream: LoginJetStream) {
    this.#jetstream = jetstream;
  }

  async read(root: string, queue: string): Promise<ReadonlySet<number>> {
    const mayHaveRecords = this.#rootsWithRecords.has(root) || (await this.#hasRecords(root));
    return mayHaveRecords ? await readCommitted(this.#jetstream, root, queue) : new Set();
  }

  #hasRecords(root: string): Promise<boolean> {
    const asking =
      this.#next.get(root) ??
      nextTurn().then(async () => {
        this.#next.delete(root);
        const subjects = await this.#jetstream.subjectsOn(`${root}.${RECORD_TOKEN}.>`).catch(() => undefined);
        if (subjects?.length !== 0) this.#rootsWithRecords.add(root);
        return subjects?.length !== 0;
      });
    this.#next.set(root, asking);
    return asking;
  }
}

/**
 * The records of a queue, by the name of its consumer, which begins with the tenant's where there is one:
 * `acme@orders`.
 */
export function recordFilter(root: string, consumer: string): string {
  const { queue, tenant } = splitConsumerName(consumer);
  return `${root}${tenant === undefined ? "" : `.@${tenant}`}.${RECORD_TOKEN}.${queue}.>`;
}

/** The markers of all queues, without and with a tenant. */
export function markerFilters(root: string): readonly string[] {
  return [root, `${root}.*`].map((prefix) => `${prefix}.${RECORD_TOKEN}.*.${MARKER_TOKEN}.*`);
}

/** All records of a queue, for the subject of one of them; undefined for other subjects. */
export function recordsLike(subject: string): string | undefined {
  if (!subject.includes(`.${RECORD_TOKEN}.`) || !isLiteralSubject(subject)) return undefined;
  const words = subject.split(".");
  return [...words.slice(0, Math.min(words.indexOf(RECORD_TOKEN) + 2, words.length - 1)), ">"].join(".");
}
