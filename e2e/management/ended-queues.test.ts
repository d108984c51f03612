// Every queue that ends counts its messages, whichever gateway its client uses, and an empty one leaves no entry.
import { jetstream } from "@nats-io/jetstream";
import type { ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { releaseAll } from "../harness/owned.ts";

const ADMIN = { user: "admin", password: "secret" };
const MESSAGES = 50;

async function fill(channel: ConfirmChannel, queue: string, messages: number): Promise<void> {
  for (let count = 0; count < messages; count++) channel.sendToQueue(queue, Buffer.from("job"));
  await channel.waitForConfirms();
}

/** Each way declares the queue, stores the messages, and lets the queue end. Its connection is closed afterwards. */
const ENDINGS: Readonly<Record<string, (channel: ConfirmChannel, queue: string, messages: number) => Promise<void>>> = {
  exclusive: async (channel, queue, messages) => {
    await channel.assertQueue(queue, { exclusive: true });
    await fill(channel, queue, messages);
  },
  cancelled: async (channel, queue, messages) => {
    await channel.assertQueue(queue, { exclusive: true });
    await channel.cancel((await channel.consume(queue, () => undefined)).consumerTag);
    await fill(channel, queue, messages);
  },
  "auto-delete": async (channel, queue, messages) => {
    await channel.assertQueue(queue, { autoDelete: true });
    await channel.prefetch(5);
    await channel.consume(queue, () => undefined);
    await fill(channel, queue, messages);
  },
  deleted: async (channel, queue, messages) => {
    await channel.assertQueue(queue, { autoDelete: true });
    await fill(channel, queue, messages);
    await channel.get(queue).then((message) => message && channel.reject(message));
    await channel.deleteQueue(queue);
  },
};

afterAll(releaseAll);

it.for([
  { late: "CONSUMER.INFO", delayMs: 50, when: "its consumer is deleted before NATS answers the count" },
  { late: "CONSUMER.(INFO|DELETE)", delayMs: 2_000, when: "NATS answers the count late" },
])("a queue is listed with its messages if $when", async ({ late, delayMs }) => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const env = { NATS_URL: tap.url, AMQP_USER: "admin:secret" };
  const gateway = await bootGateway({ env, args: ["--management-port=0"] });
  const connection = await login(gateway.port, ADMIN);
  await ENDINGS.exclusive?.(await channelOf(connection), "counted", MESSAGES);
  tap.hold(new RegExp(`${late}.*counted`));
  tap.intercept = ({ subject }) => {
    if (/CONSUMER\.DELETE.*counted/.test(subject)) setTimeout(() => tap.release(), delayMs);
    return false;
  };
  await connection.close();
  const http = new Http(managementUrl(gateway), "admin:secret");
  await expect.poll(() => http.get("discards?reason=deleted")).toMatchObject([{ name: "counted", messages: MESSAGES }]);
});

it("a queue is listed with the messages that NATS has sent, and that its owner has not got", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_USER: "admin:secret" };
  const gateway = await bootGateway({ env, args: ["--management-port=0"] });
  const connection = await login(gateway.port, ADMIN);
  await ENDINGS.exclusive?.(await channelOf(connection), "counted", MESSAGES);
  // To NATS, a message that another reader takes looks like one that is on its way to the owner.
  const consumer = await jetstream(await nats.connect()).consumers.get("AMQP", "counted");
  expect(await consumer.next()).not.toBeNull();
  await connection.close();
  const http = new Http(managementUrl(gateway), "admin:secret");
  await expect.poll(() => http.get("discards?reason=deleted")).toHaveLength(1);
  expect(await http.get("discards?reason=deleted")).toMatchObject([{ name: "counted", messages: MESSAGES }]);
});

describe.each(["hip", "rabbitmq"])("with the profile %s", (profile) => {
  let gateways: readonly BootedGateway[];
  let http: Http;

  beforeAll(async () => {
    const env = {
      NATS_URL: (await startNats()).url,
      AMQP_USER: "admin:secret",
      ...(profile === "rabbitmq" && { AMQP_PROFILE: profile }),
    };
    const boot = () => bootGateway({ env, args: ["--management-port=0", "--queue-trouble-after=1"] });
    const leader = await boot();
    gateways = [leader, await boot()];
    http = new Http(managementUrl(leader), "admin:secret");
  });

  async function listed(prefix: string): Promise<readonly unknown[]> {
    const all: { name: string; messages: number | null }[] = await http.get("discards?reason=deleted");
    return all.filter(({ name }) => name.startsWith(prefix)).map(({ name, messages }) => [name, messages]);
  }

  it.for(Object.keys(ENDINGS))("a queue that ends as %s is listed once, with its messages", async (ending) => {
    for (const [at, { port }] of gateways.entries()) {
      const name = `${ending}-${at}`;
      for (const messages of [0, MESSAGES]) {
        const connection = await login(port, ADMIN);
        await ENDINGS[ending]?.(await channelOf(connection), `${name}-${messages}`, messages);
        await connection.close();
      }
      await expect.poll(() => listed(name)).toEqual([[`${name}-${MESSAGES}`, MESSAGES]]);
    }
  });

  it.runIf(profile === "rabbitmq")("an expired retry queue with messages raises a warning", async () => {
    const channel = await channelOf(await login(gateways[1]?.port ?? 0, ADMIN));
    const retry = { messageTtl: 900_000, deadLetterExchange: "amq.direct" };
    await channel.assertQueue("retry-empty", { ...retry, expires: 1 });
    await channel.assertQueue("retry", retry);
    await fill(channel, "retry", MESSAGES);
    await http.ask("PUT", "policies/%2F/expiry", { pattern: "^retry$", definition: { expires: 1 } });
    await expect.poll(() => listed("retry")).toEqual([["retry", MESSAGES]]);
    await expect
      .poll(async () => (await http.get("status")).troubles)
      .toContainEqual(
        expect.objectContaining({ kind: "dead-letters-lost", text: expect.stringMatching(/retry .*50/) }),
      );
    await channel.assertQueue("retry", retry);
    expect((await http.get("queues/%2F/retry")).discards ?? {}).toEqual({});
  });
});
