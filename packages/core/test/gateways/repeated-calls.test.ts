// Calls between gateways that take effect after their caller has stopped waiting.
import { setTimeout as sleep } from "node:timers/promises";
import { startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll } from "@amqp/harness/owned.ts";
import { afterEach, expect, test } from "vitest";
import { RpcTimeout } from "../../src/gateways/rpc.ts";
import { before } from "../before.ts";
import { drain, openRig, publish, queueSpec, type Rig } from "../rig.ts";

afterEach(releaseAll);

/** Once it is armed, `pass` delays the next caller until `release`. */
function gate() {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let isArmed = false;
  const pass = async (): Promise<void> => {
    if (!isArmed) return;
    isArmed = false;
    reached.resolve();
    await released.promise;
  };
  const arm = (): Promise<void> => {
    isArmed = true;
    return reached.promise;
  };
  return { arm, pass, release: released.resolve };
}

const codeOf = async ({ broker }: Rig, queue: string): Promise<unknown> =>
  ((await broker.checkQueue(broker.openClient(), queue)) as { code?: number }).code;

test("a deletion that is repeated while its first attempt runs spares the next queue of that name", async () => {
  const { url } = await startNats();
  const slow = gate();
  // Only on a cluster does the leader ask for the stream's state before it looks at the queue.
  const leader = await openRig(url, {
    js: (js) =>
      new Proxy(before(js, "streamState", slow.pass), {
        get: (target, name) => name === "isClustered" || Reflect.get(target, name),
      }),
  });
  const follower = await openRig(url);
  const { broker } = follower;
  const client = broker.openClient();
  await broker.declareQueue(client, queueSpec("work"));
  const reached = slow.arm();
  const replaced = broker
    .deleteQueue(client, "work", { ifUnused: false, ifEmpty: true })
    .then(() => broker.declareQueue(client, queueSpec("work")));
  await reached;
  // The call is repeated after 10 s.
  await Promise.race([replaced, sleep(12_000)]);
  slow.release();
  await replaced;
  await sleep(1_000);
  expect(await codeOf(leader, "work")).toBeUndefined();
  await publish(broker, "", "work", "kept");
  expect(await drain(broker, client, "work")).toEqual(["kept"]);
  await follower.close();
  await leader.close();
});

test("an exclusive queue is deleted if its gateway ended during the declaration", async () => {
  const { url } = await startNats();
  const slow = gate();
  const leader = await openRig(url, { js: (js) => before(js, "createConsumer", slow.pass) });
  const owner = await openRig(url);
  const reached = slow.arm();
  owner.broker.declareQueue(owner.broker.openClient(), queueSpec("own", { exclusive: true })).catch(() => undefined);
  await reached;
  await owner.drop();
  // Its lease lasts 3 s.
  await sleep(5_000);
  slow.release();
  const client = leader.broker.openClient();
  const declare = () => leader.broker.declareQueue(client, queueSpec("own", { exclusive: true }));
  await expect.poll(declare).toMatchObject({ name: "own" });
  await leader.close();
});

test("an exclusive queue is deleted if its record is stored after its connection has closed", async () => {
  const { url } = await startNats();
  let storeLate = async (): Promise<unknown> => undefined;
  const rig = await openRig(url, {
    bucket: (bucket) =>
      before(bucket, "create", async ([key, value]) => {
        if (key !== "q.own") return;
        storeLate = () => bucket.create(key, value as Uint8Array);
        throw new Error("the write is delayed");
      }),
  });
  const client = rig.broker.openClient();
  await expect(rig.broker.declareQueue(client, queueSpec("own", { exclusive: true }))).rejects.toThrow("delayed");
  await rig.broker.closeClient(client);
  expect(await storeLate()).not.toBe("conflict");
  await expect.poll(() => codeOf(rig, "own")).toBe(404);
  await rig.close();
});

test.for(["displace", "contest"])("a late '%s' spares the next holder of the name", async (delayed) => {
  const { url } = await startNats();
  let sendLate: (() => Promise<unknown>) | undefined;
  const last = await openRig(url);
  const first = await openRig(url, {
    rpc: (rpc) =>
      before(rpc, "call", async (given) => {
        if (given[1] !== delayed || sendLate !== undefined) return;
        sendLate = () => rpc.call(...(given as Parameters<typeof rpc.call>));
        throw new RpcTimeout();
      }),
  });
  const ended: Rig[] = [];
  await first.broker.declareQueue(first.broker.openClient(), queueSpec("work"));
  for (const rig of [first, last]) {
    const end = (): void => void ended.push(rig);
    const options = { acknowledge: true, exclusive: false, credits: [], name: "n" };
    const subscriber = { deliver: () => undefined, cancelled: () => undefined, displaced: end };
    if (delayed === "contest") await rig.broker.claimName("n", { user: "ada", displaces: true, evicted: end });
    else await rig.broker.subscribe(rig.broker.openClient(), "work", subscriber, options);
  }
  expect(sendLate).toBeDefined();
  await sendLate?.().catch(() => undefined);
  expect(ended.map((rig) => (rig === first ? "first" : "last"))).toEqual(["first"]);
  await first.close();
  await last.close();
});
