// A gateway that is short of CPU time, or whose clients hold very many messages, is slow but keeps serving.
import { spawn } from "node:child_process";
import { connect } from "amqplib";
import { afterEach, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { endProcess, own, releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { Pulse } from "../harness/sites/pulse.ts";
import { PROTOCOLS } from "../harness/sites/scenario.ts";
import { burst, channelOn, consume, GUEST, logOf, MIB } from "../harness/sites/site.ts";

afterEach(releaseAll);

/**
 * Gives the process a tenth of a core, as a container's quota does. Time that it waits for a CPU does not count.
 * Returns the function that ends this.
 */
function throttle(pid: number) {
  const script = `
    const pause = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    const usedMs = () => fs.readFileSync("/proc/${pid}/stat", "utf8").split(") ")[1].split(" ").slice(11, 13).reduce((sum, ticks) => sum + ticks * 10, 0);
    for (let used = usedMs(), due = performance.now(); ; pause(5)) {
      const spent = usedMs() - used;
      used += spent;
      // Unused quota expires after one period of 100 ms.
      due = Math.max(due, performance.now() - 100) + spent * 10;
      if (due <= performance.now()) continue;
      process.kill(${pid}, "SIGSTOP");
      pause(due - performance.now());
      process.kill(${pid}, "SIGCONT");
    }`;
  const child = spawn(process.execPath, ["-e", script], { stdio: "ignore" });
  own(child);
  return async () => {
    await endProcess(child, "SIGKILL");
    process.kill(pid, "SIGCONT");
  };
}

it("serves 2,000 reconnecting clients with a tenth of a core, and disconnects no bystander", async () => {
  const entities = entityFile([{ Name: "servicebus" }]);
  const gateway = await startGateway({ env: { LOG_LEVEL: "info", AMQP_SERVICEBUS_CONFIG: entities } });
  const bystanders = await Promise.all(PROTOCOLS.map((protocol) => Pulse.start(protocol, gateway.port, protocol)));
  const failures: string[] = [];
  const serveOne = async (n: number) => {
    const connection = await connect(gateway.url);
    connection.on("error", () => undefined).on("close", (error) => failures.push(`${error}`));
    const channel = await connection.createChannel();
    const { queue } = await channel.assertQueue("", { exclusive: true });
    for (const key of ["a", "b", "c"]) await channel.bindQueue(queue, "amq.topic", `${key}.${n}`);
    channel.publish("amq.topic", `c.${n}`, Buffer.from("hello"));
    await new Promise((resolve, reject) =>
      channel.on("close", reject).consume(queue, resolve, { noAck: true }).catch(reject),
    );
  };
  const release = throttle(gateway.pid);
  try {
    // A call's own error does not say why the gateway closed its connection.
    await Promise.all(Array.from({ length: 2_000 }, (_, n) => serveOne(n))).catch((error) => failures.push(`${error}`));
    const servedAt = performance.now();
    expect([...failures, ...bystanders.flatMap(({ disconnects }) => disconnects)]).toEqual([]);
    await until(() => bystanders.every((pulse) => Number.isFinite(pulse.servedAfter(servedAt))));
  } finally {
    await release();
    await Promise.allSettled(bystanders.map((pulse) => pulse.close()));
    await gateway.crash();
  }
});

it("survives a client that holds 170,000 messages while another gateway counts them", async () => {
  const count = 170_000;
  const first = await startGateway();
  const second = await startGateway({ env: { NATS_URL: first.natsUrl } });
  const channel = await channelOf(await login(second.port, GUEST));
  await channel.assertQueue("q");
  for (let n = 1; n <= count; n++) {
    channel.sendToQueue("q", Buffer.from("m"));
    if (n % 5_000 === 0) await channel.waitForConfirms();
  }
  const holder = await channelOf(await login(first.port, GUEST));
  let held = 0;
  await holder.consume("q", () => held++);
  await until(() => held === count);
  expect(await channel.checkQueue("q")).toMatchObject({ messageCount: 0, consumerCount: 1 });
  holder.ackAll();
  await holder.checkQueue("q");
});

it("pauses a queue whose unacknowledged messages would exhaust the memory, and no other", async () => {
  const gateway = await startGateway({
    env: { NODE_OPTIONS: "--max-old-space-size=128 --max-semi-space-size=8", LOG_LEVEL: "info" },
  });
  const [channel, holder] = [await channelOn(gateway), await channelOn(gateway)];
  for (const queue of ["q", "other"]) await channel.assertQueue(queue);
  const count = await burst(channel, "q", 130, MIB);
  let held = 0;
  await holder.consume("q", () => held++);
  await until(() => held === count || logOf(gateway).includes("set a prefetch count"));
  await consume(channel, "other", await burst(channel, "other", 3, MIB));
  expect(held).toBeLessThan(count);
  await expect(channel.get("q")).rejects.toThrow(/506.*too much memory/);
  await until(() => {
    holder.ackAll();
    return held === count;
  });
});
