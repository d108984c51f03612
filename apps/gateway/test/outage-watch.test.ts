// Whether an outage lasts while the broker's own check passes, as it does on a surviving leader without a quorum.
import { once } from "node:events";
import { createServer } from "node:net";
import { freePort } from "@amqp/harness/free-ports.ts";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { OutageWatch } from "../../../packages/admin/src/health/outage.ts";
import { probeServers } from "../src/nats/reachability.ts";

afterEach(() => void vi.restoreAllMocks());

/** By default, nothing listens at the server's address. */
async function watchServer(
  problems: () => Promise<string[]>,
  storage = async (): Promise<never[]> => [],
  port?: number,
) {
  const servers = [`nats://127.0.0.1:${port ?? (await freePort())}`];
  const address = { servers, tls: undefined, login: { kind: "none" }, domain: undefined } as const;
  return new OutageWatch({ problems, storage }, (timeoutMs) => probeServers(address, timeoutMs));
}

it("does not call an outage lasting at its first finding, during which the gateway itself may have stood still", async () => {
  let now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now);
  const problems = async (): Promise<string[]> => {
    now += 3_000;
    return ["the bucket does not answer"];
  };
  const watch = await watchServer(problems);
  expect(await watch.find()).toMatchObject({ isLost: true, isLasting: false });
  expect(await watch.find()).toMatchObject({ isLost: true, isLasting: true });
});

it("stays while the servers are lost, until the check would have noticed a lost quorum", async () => {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now() + skippedMs);
  let problems: string[] = [];
  const watch = await watchServer(async () => problems);
  expect(await watch.find()).toBeUndefined();
  problems = ["the bucket does not answer"];
  expect(await watch.find()).toMatchObject({ isLost: true, problems });
  problems = [];
  expect(await watch.find()).toMatchObject({ isLost: true, problems: ["JetStream does not answer"] });
  skippedMs = 2_000;
  expect(await watch.find()).toBeDefined();
  skippedMs = 5_000;
  expect(await watch.find()).toBeUndefined();
});

it.for([
  { listing: "hangs", storage: () => new Promise<never>(() => undefined), isLost: true },
  { listing: "answers", storage: async () => [], isLost: undefined },
])("believes dead addresses behind a slow reading only if the list of streams hangs: it $listing", async (each) => {
  const watch = await watchServer(async () => [], each.storage);
  expect(await watch.find()).toBeUndefined();
  expect(await watch.findBehind(Promise.reject(new Error("refused")))).toBeUndefined();
  expect((await watch.findBehind(new Promise(() => undefined)))?.isLost).toBe(each.isLost);
});

it("does not believe probes that only time out behind a slow reading, which may have kept this process busy", async () => {
  const port = await freePort();
  const silent = createServer((socket) => socket.on("error", () => undefined).resume()).listen(port, "127.0.0.1");
  onTestFinished(() => void silent.close());
  await once(silent, "listening");
  const never = () => new Promise<never>(() => undefined);
  const watch = await watchServer(async () => [], never, port);
  expect(await watch.findBehind(never())).toBeUndefined();
});
