// Work whose size a client chooses. The tests check order and memory; bench/pauses measures the time.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { consume } from "../../harness/amqplib/consumer.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { BIN, type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { retainedBytes, startProbed } from "../../harness/gateways/probed.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

const GUEST = { user: "guest", password: "guest" };
const MIB = 1024 * 1024;
const SMALL_HEAP = "--max-old-space-size=512";

async function request(gateway: Gateway, path: string, body?: object): Promise<string> {
  const headers = { authorization: `Basic ${btoa("guest:guest")}`, "content-type": "application/json" };
  const content = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(new URL(path, managementUrl(gateway)), { headers, ...content });
  return `${response.status} ${await response.text()}`;
}

describe.for(["hip", "rabbitmq"])("the profile %s", (profile) => {
  const env = { AMQP_PROFILE: profile, AMQP_MANAGEMENT_PORT: "0" };

  it("requeues and purges 15,000 messages, and lets no later message overtake them", async () => {
    const count = 15_000;
    const gateway = await bootGateway({ env });
    const channel = await channelOf(await login(gateway.port, GUEST));
    await channel.assertQueue("work");
    // Together they exceed the queue's cache, so the last ones are read again.
    const bodyOf = (index: number): Buffer => Buffer.from(`${index}`.padEnd(2_000));
    for (let index = 0; index < count; index++) channel.sendToQueue("work", bodyOf(index));
    await channel.prefetch(count);
    const { messages } = await consume(channel, "work");
    await until(() => messages.length === count);
    channel.sendToQueue("work", bodyOf(count));
    await channel.waitForConfirms();
    channel.nackAll();
    await until(() => messages.length === 2 * count);
    expect(messages.findIndex(({ content }, index) => !content.equals(bodyOf(index % count)))).toBe(-1);
    await channel.close();
    const other = await channelOf(await login(gateway.port, GUEST));
    expect((await other.purgeQueue("work")).messageCount).toBe(count + 1);
    await gateway.stop();
  });

  it("keeps no body of an expiring broadcast, but lists its discard and sends a whole dead letter", async () => {
    const gateway = await startProbed({ env });
    const channel = await channelOf(await login(gateway.port, GUEST));
    await channel.assertQueue("dead");
    const names = Array.from({ length: 50 }, (_, index) => `device${index}`);
    const special = [
      { messageTtl: 4_000 },
      { messageTtl: 4_000, deadLetterExchange: "", deadLetterRoutingKey: "dead" },
    ];
    for (const [index, name] of names.entries()) {
      await channel.assertQueue(name, special[index]);
      await channel.bindQueue(name, "amq.fanout", "");
    }
    const before = await retainedBytes(gateway);
    const body = Buffer.alloc(MIB, "firmware");
    channel.publish("amq.fanout", "update", body, { expiration: 3_600_000, messageId: "version-7" });
    const letter = await until(() => channel.get("dead"));
    expect([letter.content.equals(body), letter.properties.messageId]).toEqual([true, "version-7"]);
    await expect
      .poll(() => request(gateway, "/api/discards"))
      .toMatch(/"device0"(?=[^}]*"update")(?=[^}]*"version-7")/);
    for (const name of names.slice(2)) expect((await channel.checkQueue(name)).messageCount).toBe(1);
    expect((await retainedBytes(gateway)) - before).toBeLessThan(20 * MIB);
    const kept = await channel.get("device2");
    expect(kept !== false && kept.content.equals(body)).toBe(true);
    await gateway.stop();
  });
});

it("answers huge definitions under a heap of 512 MiB", async () => {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" };
  const gateway = await startGateway({ env, program: [process.execPath, SMALL_HEAP, BIN] });
  const empty = { queues: Array(990_000).fill({}) };
  expect(await request(gateway, "/api/definitions", empty)).toMatch(/^400 .*queues\[0\]/);

  // The last binding is refused, so all are planned and none is stored.
  const withBindings = (count: number): object => ({
    queues: [{ name: "q" }],
    bindings: Array.from({ length: count }, (_, index) => ({
      source: index === count - 1 ? "missing" : "amq.direct",
      destination: "q",
      routing_key: `${index}`,
    })),
  });
  expect(await request(gateway, "/api/definitions", withBindings(150_000))).toMatch(/^400 .*no exchange missing/);
  const file = join(temporaryFolder("definitions"), "definitions.json");
  writeFileSync(file, JSON.stringify(withBindings(450_000), undefined, 1));
  const command = promisify(execFile)(process.execPath, [SMALL_HEAP, BIN, "definitions", "import", file], {
    env: { ...process.env, NATS_URL: gateway.natsUrl },
    maxBuffer: 64 * MIB,
  });
  expect(await command.catch(({ stderr }: { stderr: string }) => stderr)).toMatch(/because of 1 problem/);
  await gateway.stop();
});
