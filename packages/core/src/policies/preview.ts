/** Applies changes of the policies to the queues as the leader would, without storing anything. */
import type { Queue, Topology } from "@amqp/topology";
import { toName } from "@amqp/translator";
import { nextTurn } from "@amqp/util";
import { settingsFor } from "../ports/records/inlets.ts";
import type { QueuePreview } from "../ports/reporting/reports.ts";
import type { SettingsChange } from "../ports/settings-change.ts";
import { applyChange } from "./changes.ts";
import { effectiveOfQueue } from "./effective.ts";
import { runInTime } from "./patterns.ts";

/** Queues that are matched under one time limit. */
const MATCH_BATCH_SIZE = 500;

/** @throws PatternTooSlow */
export async function previewPolicies(
  topology: Topology,
  changes: readonly SettingsChange[],
): Promise<readonly QueuePreview[]> {
  let settings = topology.settings();
  for (const change of changes) settings = { ...settings, ...applyChange(settings, change) };
  const preview = (queue: Queue): QueuePreview => ({
    name: toName(queue.name),
    type: queue.type,
    before: queue,
    after: effectiveOfQueue(queue, settingsFor(topology, queue.name, settings)),
  });
  const queues = [...topology.queues()].filter(({ state, level }) => state === "ready" && level === undefined);
  const previews: QueuePreview[] = [];
  for (let start = 0; start < queues.length; start += MATCH_BATCH_SIZE) {
    const batch = queues.slice(start, start + MATCH_BATCH_SIZE);
    const done = runInTime(() => batch.map(preview));
    previews.push(...(done ?? []));
    await nextTurn();
    // After a timeout, each queue has a time limit of its own, and the error names the slow one.
    for (const queue of done === undefined ? batch : []) {
      previews.push(preview(queue));
      await nextTurn();
    }
  }
  return previews;
}
