// An actor that passes large messages through a queue of its own. The stream is compacted by volume, so without it a
// short run sees only one or two compactions. Its messages are ballast and are not in the history.
import type { Random } from "../../../harness/random.ts";
import type { World } from "../world.ts";

const BODY = Buffer.alloc(900_000);
const PAUSE_MS = 80;

export async function bulkClient(world: World, random: Random, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    let isConfirmed = true;
    const peer = await world.connect(random, {
      confirmed: () => {
        isConfirmed = true;
      },
    });
    if (peer === undefined) return;
    await peer.ask(1, "channel.open", {});
    await peer.ask(1, "confirm.select", {});
    const declared = await peer.ask(1, "queue.declare", { exclusive: true });
    if (declared.kind === "ok") {
      const queue = String(declared.fields.queue);
      await peer.ask(1, "basic.consume", { queue, noAck: true });
      for (; peer.isOpen && !stop.aborted; await world.pause(PAUSE_MS)) {
        if (isConfirmed) peer.publish(1, { exchange: "", routingKey: queue }, BODY);
        isConfirmed = false;
      }
    }
    peer.destroy();
  }
}
