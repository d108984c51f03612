/** Warns before the distinct keys fill the memory of the embedded NATS server, and names their source. */

import { type StreamRequests, SubjectBudget } from "@amqp/jetstream/internal";
import { toName } from "@amqp/translator";
import { type Trouble, trouble } from "./troubles.ts";

const WARNING_RATIO = 0.7;
/** Listing all subjects would hold up the server. */
const SAMPLES = 40;

export async function ofKeys(storeDir: string | undefined): Promise<readonly Trouble[]> {
  if (storeDir === undefined) return [];
  const budget = SubjectBudget.of(storeDir);
  await budget.refresh();
  const { used, limit } = budget;
  const [largest] = [...budget.counters].sort((a, b) => b.subjects - a.subjects);
  if (largest === undefined || used < limit * WARNING_RATIO) return [];
  const { stream } = largest;
  const text = `the stored messages have ${used} distinct keys, and publishers are refused at ${limit}; most are from ${await findSource(stream)}`;
  return [trouble("many-keys", text, { stream: stream.name })];
}

async function findSource(stream: StreamRequests): Promise<string> {
  const { firstSequence, lastSequence } = await stream.state();
  const subjects = new Set<string>();
  for (let index = 0; index < SAMPLES; index++) {
    const seq = firstSequence + Math.floor(((lastSequence - firstSequence) * index) / SAMPLES);
    const message = await stream.get({ seq, next_by_subj: ">" });
    if (message !== undefined) subjects.add(message.subject);
  }
  const [[source] = []] = [...Map.groupBy(subjects, sourceOf)].sort(([, a], [, b]) => b.length - a.length);
  return source ?? `the delayed messages, schedules, sessions or duplicate detection ids in stream ${stream.name}`;
}

function sourceOf(subject: string): string | undefined {
  const [, tenant, exchange] = /^(?:(?:amqp\.@|amqp-v\.)([^.]+)|amqp)\.([^.]+)/.exec(subject) ?? [];
  if (exchange === undefined) return undefined;
  const source = exchange.startsWith("$")
    ? "the records of queues and transactions"
    : `exchange ${exchange === "_" ? "amq.default" : toName(exchange)}`;
  return `${source} in vhost ${tenant === undefined ? "/" : toName(tenant)}`;
}
