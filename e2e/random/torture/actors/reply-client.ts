// An actor that declares and deletes reply queues as an RPC client does, which shifts the pages of JetStream's consumer
// list. No message is routed to these queues, so the history only counts them.
import { now } from "../../../harness/laws/history.ts";
import type { Random } from "../../../harness/random.ts";
import type { World } from "../world.ts";

/**
 * All clients declare at the start of a cycle and delete during the rest: only a shrinking list hides entries between
 * pages.
 */
const CYCLE_MS = 2_000;
const DECLARE_MS = 400;

export async function replyClient(world: World, random: Random, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const peer = await world.connect(random, {});
    if (peer === undefined) return;
    let answer = await peer.ask(1, "channel.open", {});
    while (answer.kind === "ok" && !stop.aborted) {
      const queues: string[] = [];
      const end = (Math.round(now() / CYCLE_MS) + 1) * CYCLE_MS;
      for (const began = now(); now() < began + DECLARE_MS && answer.kind === "ok";) {
        answer = await peer.ask(1, "queue.declare", { exclusive: true });
        if (answer.kind === "ok") queues.push(String(answer.fields.queue));
      }
      world.history.replyQueues += queues.length;
      for (let queue = queues.pop(); queue !== undefined && answer.kind === "ok"; queue = queues.pop()) {
        answer = await peer.ask(1, "queue.delete", { queue });
        await world.pause(Math.max(0, end - now()) / (queues.length + 1));
      }
    }
    if (answer.kind === "refused") world.complain(`a reply queue at gateway ${peer.gateway}: ${answer.text}`);
    peer.destroy();
  }
}
