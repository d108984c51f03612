/** Sorts the findings into warnings and hints. Every finding about an application passes through here. */
import { MAX_NAMED_QUEUES, type Trouble, trouble } from "../troubles.ts";
import type { Finding } from "./finding.ts";

/** These describe the same waiting work, so an object reports only the first that it has. */
const OF_WAITING_WORK: readonly Trouble["kind"][] = [
  "dead-letters-waiting",
  "redelivery-loop",
  "consumers-stuck",
  "consumers-missing",
  "backlog-growing",
];

export interface Verdicts {
  readonly troubles: readonly Trouble[];
  /** Suspicions, which count nowhere. */
  readonly hints: readonly Trouble[];
}

export function toVerdicts(findings: readonly Finding[]): Verdicts {
  const [troubles, hints]: [Trouble[], Trouble[]] = [[], []];
  const seen = new Set<string>();
  for (const { isHarm, since, ...found } of findings.toSorted((a, b) => Number(b.isHarm) - Number(a.isHarm))) {
    const { kind, labels } = found;
    const key = JSON.stringify(
      OF_WAITING_WORK.includes(kind) ? [labels.vhost, labels.queue, labels.entity, labels.outlet] : [kind, labels],
    );
    if (!seen.has(key)) (isHarm ? troubles : hints).push(found);
    seen.add(key);
  }
  return { troubles: [...Map.groupBy(troubles, ({ kind }) => kind).values()].flatMap(shorten), hints };
}

function shorten(ofKind: readonly Trouble[]): readonly Trouble[] {
  const next = ofKind[MAX_NAMED_QUEUES];
  if (next === undefined || next.severity === "critical") return ofKind;
  const { queue, entity, exchange } = next.labels;
  const objects = exchange !== undefined ? "exchanges" : (queue ?? entity) !== undefined ? "queues" : "clients";
  const text = `This warning applies to ${ofKind.length - MAX_NAMED_QUEUES} more ${objects}.`;
  return [...ofKind.slice(0, MAX_NAMED_QUEUES), trouble(next.kind, text)];
}
