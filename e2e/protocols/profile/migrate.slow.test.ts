// Moves from a real RabbitMQ while it is published to, and lets RabbitMQ shovel to the gateway and federate from it.
// AMQP_MIGRATE_MESSAGES sets the size of the backlog.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/booted.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { type Gateway, startGateway } from "../../harness/gateway.ts";
import { startNats } from "../../harness/nats-server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { type Started, start } from "../../operations/cli/run.ts";
import { Http, managementUrl } from "../../operations/management/http.ts";
import { channelOf, drain, login, publish } from "../../security/logins.ts";
import { missingRabbitMq, startRabbitMq } from "./differential/rabbitmq.ts";
import { EXACT_PROPERTIES, nextExact, publishExact } from "./exact-message.ts";

const MESSAGES = Number(process.env.AMQP_MIGRATE_MESSAGES ?? 4_000);
const QUEUES = Array.from({ length: 20 }, (_, n) => `orders.${n}`);
const ALL = { configure: ".*", write: ".*", read: ".*" };
const APP = { user: "app", password: "app-secret", vhost: "shop" };
const GUEST = { user: "guest", password: "guest" };

describe.skipIf(missingRabbitMq() !== undefined)("a running RabbitMQ", () => {
  let rabbitUrl: string;
  let rabbit: Http;
  let leader: Gateway;
  let other: BootedGateway;
  let http: Http;
  const commands: Started[] = [];

  const tellRabbit = (method: string, path: string, body: object) =>
    rabbit.ask(method, path, body, { "content-type": "application/json" });

  beforeAll(async () => {
    const [managementPort] = await freePorts(1);
    rabbitUrl = await startRabbitMq(managementPort, ["rabbitmq_shovel", "rabbitmq_federation"]);
    rabbit = new Http(`http://127.0.0.1:${managementPort}`);
    const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url };
    leader = await startGateway({ env });
    other = await bootGateway({ env, args: ["--management-port", "0"] });
    http = new Http(managementUrl(other));
    // RabbitMQ reports its plugins with its first statistics.
    await until(async () => Array.isArray((await rabbit.ask("GET", "nodes")).body?.[0]?.enabled_plugins));
    const vhost = "shop";
    const definitions = {
      vhosts: [{ name: vhost }, { name: "closed" }],
      users: [{ name: "app", password: APP.password, tags: [] }],
      permissions: ["app", "guest"].map((user) => ({ user, vhost, ...ALL })),
      policies: [{ vhost, name: "day", pattern: "^orders\\.1$", definition: { "message-ttl": 86_400_000 } }],
      exchanges: [{ vhost, name: "orders", type: "topic", durable: true }],
      queues: [...QUEUES, "exact", "busy", "log"].map((name) => {
        const type = { "orders.0": "quorum", log: "stream" }[name] ?? "classic";
        return { vhost, name, durable: true, arguments: { "x-queue-type": type } };
      }),
      bindings: [...QUEUES, "exact"].map((name) => ({
        vhost,
        source: "orders",
        destination: name,
        destination_type: "queue",
        routing_key: `to.${name}`,
      })),
    };
    definitions.queues.push({
      vhost: "closed",
      name: "unread",
      durable: true,
      arguments: { "x-queue-type": "classic" },
    });
    expect((await tellRabbit("POST", "definitions", definitions)).status).toBe(204);
    await rabbit.ask("DELETE", "permissions/closed/guest");
  });
  afterAll(async () => {
    for (const command of commands) command.kill("SIGKILL");
    await releaseAll();
  });

  const onRabbit = async (as: typeof GUEST = APP) => await channelOf(await login(Number(new URL(rabbitUrl).port), as));
  const migrate = (...args: string[]): Started => {
    const url = rabbit.url.replace("//", "//guest:guest@");
    const command = start(["migrate", url, ...args], { NATS_URL: other.natsUrl });
    commands.push(command);
    return command;
  };

  it("is reported on without a change", async () => {
    await (await onRabbit()).assertQueue("own", { exclusive: true });
    const { code, out } = await migrate().end;
    expect(out).toMatch(/unavailable: plugin rabbitmq_federation: federation is not available/);
    expect(out).toMatch(/stays: queue log in vhost shop: a stream/);
    expect(out).toMatch(/stays: queue own in vhost shop: an exclusive queue/);
    expect(out).toMatch(/stays: vhost closed: grant guest/);
    expect(out).toMatch(/changes: .*expiration starts again/);
    expect(code).toBe(0);
    expect(await http.get("users")).toMatchObject([{ name: "guest" }]);
    expect(await http.get("queues")).toEqual([]);
  });

  it("is moved in order while it is published to, a gateway is killed and the command is interrupted", async () => {
    const channel = await onRabbit();
    await publishExact(`${rabbitUrl}/shop`, "orders", "to.exact");
    await channel.consume("busy", () => undefined);
    let rounds = 0;
    const publishRounds = async (count: number): Promise<void> => {
      for (const end = rounds + count; rounds < end; rounds++)
        for (const queue of QUEUES)
          channel.publish("orders", `to.${queue}`, Buffer.from(`${rounds}`), { persistent: true, userId: "app" });
      await channel.waitForConfirms();
    };
    while (rounds * QUEUES.length < MESSAGES) await publishRounds(100);
    let isPublishing = true;
    const publishing = (async () => {
      while (isPublishing) await Promise.all([publishRounds(1), new Promise((resolve) => setTimeout(resolve, 100))]);
    })();

    const first = migrate("--run");
    await expect.poll(async () => (await http.ask("GET", "queues/shop/orders.5")).body.messages).toBeGreaterThan(0);
    await leader.kill("SIGKILL");
    await until(() => first.said().includes("queue busy in vhost shop waits: it has consumers on RabbitMQ"));
    first.kill("SIGINT");
    expect(await first.end).toMatchObject({ code: 130, out: expect.stringMatching(/shop +orders\.5 +[1-9]/) });
    isPublishing = false;
    await publishing;
    await publishRounds(1);
    await http.ask("PUT", "users/app", { password: APP.password, tags: "monitoring" });
    expect((await migrate("--run", "--until-empty", "--force").end).code).toBe(0);
    expect(await http.get("users/app")).toMatchObject({ tags: ["monitoring"] });

    const consumer = await channelOf(await login(other.port, APP));
    for (const queue of QUEUES) {
      expect((await channel.checkQueue(queue)).messageCount, queue).toBe(0);
      const received = new Set<string>();
      await consumer.consume(
        queue,
        (message) =>
          received.add(
            `${message?.fields.exchange} ${message?.fields.routingKey} ${message?.properties.userId} ${message?.content}`,
          ),
        { noAck: true },
      );
      await until(() => received.size >= rounds);
      expect([...received]).toEqual(Array.from({ length: rounds }, (_, n) => `orders to.${queue} app ${n}`));
    }
    expect(await nextExact(`${other.url}/shop`, "exact")).toMatchObject({
      properties: EXACT_PROPERTIES,
      size: 200_000,
    });
    expect(await http.get("queues/shop/orders.1")).toMatchObject({ policy: "day" });
  });

  it("shovels to the gateway as an impersonator", async () => {
    await http.ask("PUT", "users/mover", { password: "p", tags: "impersonator" });
    await http.ask("PUT", "permissions/%2F/mover", ALL);
    const channel = await onRabbit(GUEST);
    await channel.assertQueue("pushed");
    channel.sendToQueue("pushed", Buffer.from("x"), { userId: "guest" });
    const value = {
      "src-uri": "amqp://",
      "src-queue": "pushed",
      "dest-uri": `amqp://mover:p@127.0.0.1:${other.port}`,
      "dest-queue": "pushed",
    };
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("pushed");
    expect((await tellRabbit("PUT", "parameters/shovel/%2F/push", { value })).status).toBe(201);
    expect((await until(() => here.get("pushed"))).properties.userId).toBe("guest");
  });

  it("federates a queue from the gateway", async () => {
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("federated");
    await publish(here, "", "federated", "back");
    await tellRabbit("PUT", "parameters/federation-upstream/%2F/gateway", { value: { uri: other.url } });
    await tellRabbit("PUT", "policies/%2F/back", {
      pattern: "^federated$",
      definition: { "federation-upstream": "gateway" },
    });
    const channel = await onRabbit(GUEST);
    await channel.assertQueue("federated");
    const received: string[] = [];
    await channel.consume("federated", (message) => received.push(String(message?.content)), { noAck: true });
    await expect.poll(() => received).toEqual(["back"]);
    expect(await drain(here, "federated")).toEqual([]);
  });
});
