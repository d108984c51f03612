/** A recovery by the leader pauses a queue everywhere, and takes for nobody's what no replica says that its clients hold. */
import { expect, it } from "vitest";
import type { JetStream, PullSink } from "../../../src/core/ports/jetstream.ts";
import { pausing, setStage } from "./stage.ts";

const stage = setStage("pause");

it("waits for a get that has asked for a message, and holds up the next one", async () => {
  await stage.publish(2);
  const queue = stage.site.cursorOn(stage.name, slow(stage.site.bus, 200));
  const getting = queue.get();
  // It has asked.
  await new Promise((resolve) => setTimeout(resolve, 100));
  const [resumed, resume] = pausing();
  const held = await queue.pause(resumed);
  const first = await getting;
  expect(held).toEqual([first?.sequence]);
  let isNext = false;
  const next = queue.get().then((delivery) => {
    isNext = true;
    return delivery;
  });
  await new Promise((resolve) => setTimeout(resolve, 600));
  expect(isNext).toBe(false);
  resume();
  const second = await next;
  expect(second?.sequence).toBeGreaterThan(first?.sequence ?? 0);
  first?.settle("complete");
  second?.settle("complete");
  await stage.expectEmpty();
  await queue.close();
});

it("lasts until each who asked for it has done, in whatever order", async () => {
  await stage.publish(1);
  const [[first, endFirst], [second, endSecond]] = [pausing(), pausing()];
  await stage.cursor.pause(first);
  const again = stage.cursor.pause(second);
  endSecond();
  let isGot = false;
  const getting = stage.cursor.get().then((delivery) => {
    isGot = true;
    return delivery;
  });
  await new Promise((resolve) => setTimeout(resolve, 200));
  expect(isGot).toBe(false);
  endFirst();
  await again;
  (await getting)?.settle("complete");
  await stage.expectEmpty();
});

it("leaves what clients have settled to their replica, which has no lease just then", async () => {
  await stage.publish(2);
  const [first, second] = [await stage.cursor.get(), await stage.cursor.get()];
  stage.site.lease = false;
  first?.settle("complete");
  second?.settle("requeue");
  expect(await stage.cursor.unacked()).toEqual([first?.sequence, second?.sequence]);
  stage.site.lease = true;
  stage.cursor.leaseRegained(false);
  expect(await stage.cursor.unacked()).toEqual([]);
  const again = await stage.cursor.get();
  expect(again?.sequence).toBe(second?.sequence);
  again?.settle("complete");
  await stage.expectEmpty();
});

it("is over when its replica stops", async () => {
  await stage.cursor.pause(pausing()[0]);
  await stage.cursor.close();
});

/** What is pulled arrives so many milliseconds late. */
function slow(bus: JetStream, milliseconds: number): JetStream {
  return new Proxy(bus, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      if (name !== "openPull") return member.bind(target);
      return (queue: string, sink: PullSink) =>
        target.openPull(queue, {
          message: (message) => void setTimeout(() => sink.message(message), milliseconds),
          ended: (...end) => void setTimeout(() => sink.ended(...end), milliseconds),
        });
    },
  });
}
