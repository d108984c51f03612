/** Applies changes of the policies to the queues and exchanges as the leader would, without storing anything. */
import type { Exchange, Queue, Topology } from "@amqp/topology";
import { toName } from "@amqp/translator";
import { nextTurn } from "@amqp/util";
import { settingsFor } from "../ports/records/inlets.ts";
import type { ExchangePreview, QueuePreview } from "../ports/reporting/reports.ts";
import type { SettingsChange } from "../ports/settings-change.ts";
import { applyChange } from "./changes.ts";
import { effectiveOfExchange, effectiveOfQueue } from "./effective.ts";
import { runInTime } from "./patterns.ts";

/** Names that are matched under one time limit. */
const MATCH_BATCH_SIZE = 500;

/** @throws PatternTooSlow */
export async function previewPolicies(
  topology: Topology,
  changes: readonly SettingsChange[],
): Promise<{ readonly queues: readonly QueuePreview[]; readonly exchanges: readonly ExchangePreview[] }> {
  let settings = topology.settings();
  for (const change of changes) settings = { ...settings, ...applyChange(settings, change) };
  const preview = (queue: Queue): QueuePreview => ({
    name: toName(queue.name),
    type: queue.type,
    before: queue,
    after: effectiveOfQueue(queue, settingsFor(topology, queue.name, settings)),
  });
  const queues = [...topology.queues()].filter(({ state, level }) => state === "ready" && level === undefined);
  const previewExchange = (exchange: Exchange): ExchangePreview => ({
    name: toName(exchange.name),
    before: toRouting(exchange),
    after: toRouting(effectiveOfExchange(exchange, settings)),
  });
  return {
    queues: await inBatches(queues, preview),
    exchanges: await inBatches([...topology.exchanges()], previewExchange),
  };
}

function toRouting({ applied, alternate }: Pick<Exchange, "alternate" | "applied">): ExchangePreview["after"] {
  return { policy: applied?.policy, alternate: alternate && toName(alternate) };
}

/** @throws PatternTooSlow */
async function inBatches<Item, Preview>(
  items: readonly Item[],
  preview: (item: Item) => Preview,
): Promise<readonly Preview[]> {
  const previews: Preview[] = [];
  for (let start = 0; start < items.length; start += MATCH_BATCH_SIZE) {
    const batch = items.slice(start, start + MATCH_BATCH_SIZE);
    const done = runInTime(() => batch.map(preview));
    previews.push(...(done ?? []));
    await nextTurn();
    // After a timeout, each name has a time limit of its own, and the error names the slow one.
    for (const item of done === undefined ? batch : []) {
      previews.push(preview(item));
      await nextTurn();
    }
  }
  return previews;
}
