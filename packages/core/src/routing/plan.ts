/** The plan for storing one message, and the targets of each of its copies. */
import type { Queue } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import { outletTarget } from "../ports/outlets.ts";
import type { DelayedAddress } from "./delayed.ts";
import type { Reach } from "./graph.ts";
import type { StreamTarget } from "./side-targets.ts";

/** How a message is to be stored. */
export interface Plan {
  readonly subjects: readonly string[];
  /** The stream queues that get a copy. */
  readonly streams?: readonly StreamTarget[];
  /** The copies that are routed later, or that wait for their delivery time. */
  readonly delayed?: readonly DelayedAddress[];
  /** A subject that the login may not publish to; then nothing is stored. */
  readonly denied?: string;
  /** The queues that take it, where they had to be looked up. */
  readonly queues?: readonly string[];
  /** The queues that `subjects` reach: all by one subject, or each by the subject at its index. */
  readonly subjectQueues?: readonly string[];
  /** The queues that reject it. */
  readonly full?: readonly Queue[];
  /** It has a time to live of its own. */
  readonly expires?: boolean;
  /** Its way through the exchanges, where that had to be looked up. */
  readonly reach?: Reach;
  /** The exchanges whose outlets get a copy. */
  readonly outlets?: readonly string[];
  /** The exchange whose outlets read the only one of `subjects`. */
  readonly sharedOutlet?: string | undefined;
}

const NONE: readonly never[] = [];

/** The exchange on whose subject the message is stored. Undefined if it is stored only as copies. */
export function storingExchange({ subjects, reach }: Plan): string | undefined {
  return subjects.length === 1 && subjects[0] === reach?.subject ? reach?.via : undefined;
}

/** Stands for a delayed exchange among queues, whose words contain no dot. */
export function delayTarget(exchange: string): string {
  return `delayed.${exchange}`;
}

function targetOfDelayed({ exchange, keys: [queue = ""], retry }: DelayedAddress): string {
  return retry === undefined ? delayTarget(exchange) : toWord("queue", queue);
}

/** The targets of one copy. The copies are numbered through `subjects`, `streams`, `delayed` and `outlets`. */
export function targetsOf(
  { subjects, subjectQueues = NONE, streams = NONE, delayed = NONE, outlets = NONE, sharedOutlet }: Plan,
  copy: number,
): readonly string[] {
  if (copy === 0 && sharedOutlet !== undefined) return [...subjectQueues, outletTarget(sharedOutlet)];
  if (copy < subjects.length) return subjects.length === 1 ? subjectQueues : subjectQueues.slice(copy, copy + 1);
  const sides = [...streams.map(({ queue }) => queue), ...delayed.map(targetOfDelayed)];
  return [...sides, ...outlets.map(outletTarget)].splice(copy - subjects.length, 1);
}
