// An actor that consumes a little and acknowledges nothing for long, while others empty the queue: what they settle is
// removed from the stream around the messages that it holds.

import type { Random } from "../../../harness/random.ts";
import { LASTING_QUEUES, type World } from "../world.ts";
import { Consuming, WAYS } from "./consuming.ts";

/** How long it forgets, milliseconds. */
const LEAST = 10_000;
const MOST = 40_000;
/** How often it looks whether it may go on. */
const LOOK = 200;

export async function forgetful(world: World, random: Random, name: string): Promise<void> {
  for (let life = 0; !world.isStopping; life++) {
    const consuming = new Consuming(world, `${name}/${life}`, random.pick(LASTING_QUEUES), false);
    const peer = await world.connect(random, consuming);
    if (peer === undefined) return;
    await peer.ask(1, "channel.open", {});
    const begun = await consuming.begin(peer, random.pick([1, 3, 10]));
    const lasts = begun.kind === "ok" ? random.integer(LEAST, MOST) : LOOK;
    for (let passed = 0; passed < lasts && consuming.isOpen && !world.isStopping; passed += LOOK)
      await world.pause(LOOK);
    await consuming.leave(random.pick(WAYS));
  }
}
