// Age costs nothing: hundreds of rounds of every periodic task, with reconnects between them, leave nothing behind.
import { globSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { afterAll, expect, it } from "vitest";
import { openChannel } from "../harness/faults/stage.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { signal } from "../harness/gateways/probed.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";

const REPOSITORY = fileURLToPath(new URL("../../", import.meta.url));
const ROUNDS = 200;
const RECONNECTS = 4;
const MAX_SAMPLES = 8;

/**
 * The tasks that repeat by timeouts, by the end of their files' names. Those with an interval are found in the sources,
 * and those of a lifetime register themselves.
 */
const LOOPS: readonly string[] = [
  "health/watch",
  "reports/sampler",
  "disk/synced-store",
  "provision/guard",
  "stream/overdue",
  "local-queues",
  "lease",
];

/** The intervals that do not run as long as this gateway does. */
const NOT_HERE: Readonly<Record<string, string>> = {
  "cli/output": "a command's progress",
  "management/listener": "lasts for one request",
  "shovels/pump": "lasts for one stop",
  "shovels/calls/waiting-requests": "lasts as long as its shovel",
  wait: "lasts for one wait",
  "stream/space": "lasts while the storage is full",
};

function intervalFiles(): readonly string[] {
  return globSync(["packages/*/src/**/*.ts", "apps/gateway/src/**/*.ts"], { cwd: REPOSITORY })
    .filter((file) => readFileSync(`${REPOSITORY}${file}`, "utf8").includes("setInterval("))
    .map((file) => file.replace(/^.*?\/src\/|\.ts$/g, ""))
    .filter((file) => !Object.keys(NOT_HERE).some((end) => file.endsWith(end)));
}

/** Gives each task something to do. */
async function furnish(gateway: Gateway): Promise<void> {
  const http = new Http(managementUrl(gateway));
  await http.ask("PUT", "vhosts/tenant", {});
  await (await openChannel(`${gateway.url}/tenant`)).assertQueue("own");
  const channel = await openChannel(`${gateway.url}?heartbeat=600`);
  for (let index = 0; index < 50; index++) await channel.assertExchange(`exchange-${index}`, "direct");
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.assertQueue("expiring", { expires: 3_600_000, messageTtl: 3_600_000 });
  await channel.bindQueue("expiring", "later", "");
  channel.publish("later", "", Buffer.from("delayed"), { headers: { "x-delay": 3_600_000 } });
  await channel.prefetch(10);
  for (const type of ["classic", "quorum", "stream"]) {
    await channel.assertQueue(type, { arguments: { "x-queue-type": type } });
    await channel.consume(type, () => undefined);
    channel.sendToQueue(type, Buffer.from("unacknowledged"));
  }
  await channel.waitForConfirms();
  const key = { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE" };
  await openReceiver(await connectTo(gateway.port, key), "entity");
}

afterAll(releaseAll);

it("heap, listeners and descriptors stay level while the periodic tasks run", async () => {
  const gateway = await startGateway({
    // From the sources, because the build merges their files.
    program: [
      process.execPath,
      "--conditions=@amqp/source",
      "--import",
      new URL("./aging.mjs", import.meta.url).href,
      `${REPOSITORY}apps/gateway/src/main.ts`,
    ],
    args: ["--profile", "rabbitmq", "--management-port", "0", "--tls-port", "0", "--tls-development", "1"],
    env: {
      AGING_LOOPS: LOOPS.join(),
      LOG_LEVEL: "info",
      AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "entity", Properties: { AutoDeleteOnIdle: "PT1H" } }]),
    },
  });
  await furnish(gateway);
  const running = async () => (await signal(gateway, "SIGWINCH", "rounds")).running as string[];
  const tasks = [...LOOPS, ...intervalFiles(), ...(await running()).filter((file) => !file.endsWith("leader-client"))];
  expect(tasks).toEqual(expect.arrayContaining(["retention/trim", "leader/conversion"]));
  const readRounds = async (): Promise<readonly number[]> => {
    const rounds = Object.entries((await signal(gateway, "SIGWINCH", "rounds")).rounds as Record<string, number>);
    return tasks.map((task) => rounds.find(([file]) => file.endsWith(task))?.[1] ?? 0);
  };
  const age = async (rounds: number, reconnects: number): Promise<void> => {
    const before = await readRounds();
    for (let done = 0; done < reconnects; done++) {
      const seen = gateway.lines.length;
      process.kill(gateway.pid, "SIGURG");
      await until(() => gateway.lines.slice(seen).some(({ msg }) => msg === "JetStream is available again"));
      await sleep(500);
    }
    const behind = async (): Promise<readonly string[]> => {
      const now = await readRounds();
      return tasks.filter((_, index) => Number(now[index]) - Number(before[index]) < rounds);
    };
    await expect.poll(behind, { interval: 500, timeout: 180_000 }).toEqual([]);
  };
  const held = async (): Promise<Record<string, number>> =>
    (await signal(gateway, "SIGUSR2", "held")).held as Record<string, number>;

  await age(ROUNDS / 4, 1);
  const young = await held();
  await age(ROUNDS, RECONNECTS);
  const old = [await held()];
  const growth = (name: string): number => Math.min(...old.map((each) => Number(each[name]))) - Number(young[name]);
  // A leak leaves at least one object for each round.
  const limits = Object.entries({
    functions: ROUNDS,
    promises: ROUNDS,
    bytes: 3 * 1024 * 1024,
    descriptors: RECONNECTS,
  });
  // Work in progress counts too, and a sample stops the gateway long enough to start a recovery. Further rounds end
  // that, but add to a leak.
  while (old.length < MAX_SAMPLES && limits.some(([name, limit]) => growth(name) >= limit)) {
    await age(ROUNDS / 8, 0);
    old.push(await held());
  }
  for (const [name, limit] of limits) expect.soft(growth(name), name).toBeLessThan(limit);
  await gateway.stop();
});
