/** A gateway's calls to the leader take effect although it has taken a new id since it made them. */

import { startNats } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import { expect, onTestFinished, test } from "vitest";
import { isRefusal } from "../../src/refusals.ts";
import { before } from "../before.ts";
import { openRig, publish, queueSpec, Taker } from "../rig.ts";

/** A leader, and a follower whose calls can be delayed until it has another id. */
async function startGateways() {
  const server = await startNats();
  const leader = await openRig(server.url);
  let isCut = false;
  let delayed = 0;
  let renames = 0;
  let delays = (_question: string): boolean => false;
  const follower = await openRig(server.url, {
    bucket: (bucket) => before(bucket, "refresh", () => (isCut ? Promise.reject(new Error("cut")) : Promise.resolve())),
    rpc: (rpc) => ({
      maxPayload: rpc.maxPayload,
      send: (...given) => rpc.send(...given),
      serve: (...given) => rpc.serve(...given),
      close: () => rpc.close(),
      call: async (gateway, question, details, patience) => {
        const isHeld = () => delays(question);
        if (isHeld()) delayed++;
        await until(() => !isHeld());
        const answer = await rpc.call(gateway, question, details, patience);
        if (question === "lead.renamed") renames++;
        return answer;
      },
    }),
  });
  onTestFinished(async () => {
    await follower.close();
    await leader.close();
    await server.stop();
  });
  /** Runs `calls`, of which `count` reach the leader only after the follower has reported its new id. */
  const acrossRename = async <T>(count: number, calls: () => Promise<T>): Promise<T> => {
    delays = (question) => question.startsWith("lead.consume");
    const results = calls();
    await until(() => delayed >= count);
    isCut = true;
    await until(() => !follower.broker.holdsLease);
    isCut = false;
    await until(() => renames > 0);
    delays = () => false;
    return await results;
  };
  return { leader: leader.broker, follower: follower.broker, acrossRename };
}

test("subscriptions and cancellations that were made under the former id count", async () => {
  const { leader, follower, acrossRename } = await startGateways();
  const [here, there] = [leader.openClient(), follower.openClient()];
  const specs = [
    queueSpec("single", { policy: { isSingleActive: true } }),
    queueSpec("auto", { autoDelete: true }),
    queueSpec("unused"),
    queueSpec("exclusive"),
    queueSpec("expires", { policy: { expires: 3_000 } }),
  ];
  const earlier: Taker[] = [];
  for (const spec of specs) {
    await leader.declareQueue(here, { ...spec, name: `left-${spec.name}` });
    earlier.push(await Taker.on(follower, there, `left-${spec.name}`, 1, spec.name === "exclusive"));
    await leader.declareQueue(here, spec);
  }
  const [later] = await acrossRename(2 * specs.length, () =>
    Promise.all([
      Promise.all(specs.map(({ name }) => Taker.on(follower, there, name, 1, name === "exclusive").catch(String))),
      ...earlier.map(({ subscription }) => subscription?.cancel()),
    ]),
  );
  const [single, ...others] = later;
  await publish(leader, "", "single", "m");
  await expect.poll(() => (single as Taker).deliveries.length).toBe(1);
  // The queue that expires may have done so before the delayed call arrived.
  for (const taker of [single, ...others]) if (taker instanceof Taker) await taker.subscription?.cancel();

  for (const prefix of ["", "left-"]) {
    const isDeleted = (name: string) => leader.describeQueue(prefix + name) === undefined;
    await expect.poll(() => ["auto", "expires"].filter(isDeleted)).toEqual(["auto", "expires"]);
    await until(
      async () => !isRefusal(await leader.deleteQueue(here, `${prefix}unused`, { ifUnused: true, ifEmpty: false })),
    );
    await until(() => Taker.on(leader, here, `${prefix}exclusive`, 1, true).catch(() => false as const));
    const next = await Taker.on(leader, here, `${prefix}single`);
    await publish(leader, "", `${prefix}single`, "next");
    await expect.poll(() => next.deliveries.length).toBe(1);
  }
});
