/**
 * The rule for failed messages that nobody attends to. A rare bad message is what a dead-letter queue is for, and gets
 * a hint.
 */
import type { QueueReport } from "@amqp/broker";
import { OBJECT_COST, Slices } from "@amqp/util";
import { nameOf, type Trouble, trouble } from "../troubles.ts";
import { type Finding, plural } from "./finding.ts";
import { Rises } from "./rises.ts";
import type { Roles } from "./roles.ts";
import type { Snapshot } from "./snapshot.ts";

/** Failures are harm from this number on, if they are this part of the acknowledged messages. */
const HARM: readonly (readonly [failed: number, ratio: number])[] = [
  [1, 1],
  [5, 0.15],
  [30, 0.06],
  [1_000, 0],
];
/** A shared error queue does not say whose messages it has, so other queues' traffic must not hide this many. */
const MAX_OF_UNKNOWN_SOURCE = 50;

const isHarm = (failed: number, acknowledged: number): boolean =>
  HARM.some(([least, ratio]) => failed >= least && failed >= ratio * acknowledged);

export class DeadLetters {
  readonly #rises: Rises = new Rises();

  judge(snapshot: Snapshot, roles: Roles): Promise<readonly Finding[]> {
    return new Slices().run(this.#judge(snapshot, roles), OBJECT_COST);
  }

  *#judge({ vhost, at, queues, entities }: Snapshot, roles: Roles): Generator<void, readonly Finding[]> {
    const rises = this.#rises;
    rises.beginRound(at);
    const acknowledged = ({ name, counters }: QueueReport): number =>
      rises.of(`acks ${name}`, counters?.acknowledged ?? Number.NaN);
    const died = ({ name, counters }: QueueReport): number =>
      rises.of(`died ${name}`, counters === undefined ? Number.NaN : sum(Object.values(counters.deadLettered ?? {})));
    let total = 0;
    const failing = new Set<QueueReport>();
    for (const queue of queues) {
      total += acknowledged(queue);
      if (isHarm(died(queue), acknowledged(queue)) && !roles.retries(queue)) failing.add(queue);
      yield;
    }
    const findings: Finding[] = [];
    for (const queue of queues) {
      yield;
      const { name, ready, unacked, consumers } = queue;
      const sources = roles.sourcesOf.get(name);
      // A queue may turn out to be a dead-letter queue later, when its messages are no longer new.
      const count = rises.of(`queue ${name}`, ready + unacked);
      if (sources === undefined || count === 0 || consumers > 0) continue;
      let [ofSources, hasFailing] = [0, false];
      for (const source of sources) {
        ofSources += acknowledged(source);
        hasFailing ||= failing.has(source);
        yield;
      }
      const isMany =
        sources.length === 0
          ? count >= MAX_OF_UNKNOWN_SOURCE || isHarm(count, total)
          : hasFailing || isHarm(count, ofSources);
      const found = { ...toTrouble({ vhost, queue: name }, count), isHarm: isMany };
      const copied = `${found.remedy}; \`amqp-gateway queue move\` needs --to for messages that a client has put there`;
      findings.push(roles.isTarget(queue) ? found : { ...found, remedy: copied });
    }
    for (const { path, deadLetter, uses } of entities) {
      yield;
      const count = rises.of(`entity ${path}`, deadLetter);
      const completed = rises.of(
        `completed ${path}`,
        uses === undefined ? Number.NaN : sum(uses.map((use) => use.completed)),
      );
      if (count > 0) findings.push({ ...toTrouble({ entity: path }, count), isHarm: isHarm(count, completed) });
    }
    return findings;
  }
}

function toTrouble(labels: Trouble["labels"], count: number): Trouble {
  return trouble(
    "dead-letters-growing",
    `${plural(count, "new dead letter")} in ${nameOf(labels)} in the last five minutes`,
    labels,
  );
}

function sum(values: readonly number[]): number {
  return values.reduce((all, value) => all + value, 0);
}
