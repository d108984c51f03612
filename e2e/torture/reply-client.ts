// An actor that declares and deletes reply queues as an RPC client does, which shifts the pages of JetStream's consumer list.
// No message is routed to these queues, so the history only counts them.
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

export async function replyClient(world: World, random: Random, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const peer = await world.connect(random, {});
    if (peer === undefined) return;
    let answer = await peer.ask(1, "channel.open", {});
    while (answer.kind === "ok" && !stop.aborted) {
      const queues: string[] = [];
      for (let left = random.integer(1, 20); left > 0 && answer.kind === "ok"; left--) {
        answer = await peer.ask(1, "queue.declare", { exclusive: true });
        if (answer.kind === "ok") queues.push(String(answer.fields.queue));
      }
      world.history.replyQueues += queues.length;
      if (answer.kind !== "ok") break;
      const answers = await Promise.all(queues.map((queue) => peer.ask(1, "queue.delete", { queue })));
      answer = answers.find(({ kind }) => kind !== "ok") ?? answer;
      await world.pause(random.integer(0, 20));
    }
    if (answer.kind === "refused") world.complain(`a reply queue at gateway ${peer.gateway}: ${answer.text}`);
    peer.destroy();
  }
}
