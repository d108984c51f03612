// Queues and topics that are created at their first use, with the frames of Qpid JMS.
import { beforeAll, describe, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { until } from "../harness/patience.ts";
import { ANONYMOUS_PRODUCER, consumerOf, textMessage } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

const USERS = [
  { name: "app", password: "secret", permissions: { "/": { configure: "^own-queue$", write: ".*", read: ".*" } } },
  { name: "owner", password: "secret", permissions: { "/": { configure: ".*", write: "^none$", read: "^none$" } } },
];

describe.each(["hip", "rabbitmq"])("with the profile %s", (profile) => {
  let port = 0;
  const as = (username: string): ReturnType<typeof connectTo> => connectTo(port, { username, password: "secret" });
  const administer = async (): ReturnType<typeof channelOf> =>
    await channelOf(await login(port, { user: "admin", password: "secret" }));

  beforeAll(async () => {
    const env = { AMQP_AUTO_CREATE: "1", AMQP_PROFILE: profile, AMQP_USER: "admin:secret" };
    ({ port } = await bootGateway({ env: { ...env, AMQP_USERS: JSON.stringify(USERS) } }));
  });

  it("a producer, a consumer or a message creates a durable queue or topic", async () => {
    const connection = await as("admin");
    const producer = await openSender(connection, { target: { address: "a", capabilities: ["queue"] } });
    expect(await send(producer, textMessage("a", "queue", "to a"))).toBe("accepted");
    const anonymous = await openSender(connection, ANONYMOUS_PRODUCER);
    expect(await send(anonymous, textMessage("b", "queue", "to b"))).toBe("accepted");
    expect(await send(anonymous, textMessage("unread", "topic", "to nobody"))).toBe("accepted");
    const consumers = [
      await openReceiver(connection, consumerOf("a", "queue")),
      await openReceiver(connection, consumerOf("b", "queue")),
      await openReceiver(connection, consumerOf("c", "topic")),
      await openReceiver(connection, "d"),
    ];
    await send(anonymous, textMessage("c", "topic", "to c"));
    await send(anonymous, textMessage("d", "queue", "to d"));
    await until(() => consumers.every(({ texts }) => texts.length > 0));
    expect(consumers.flatMap(({ texts }) => texts)).toEqual(["to a", "to b", "to c", "to d"]);
    const channel = await administer();
    await channel.checkExchange("unread");
    // These fail if the node differs.
    await channel.assertQueue("a", { durable: true });
    await channel.assertExchange("c", "topic", { durable: true });
  });

  it("a login creates only entities that it may configure", async () => {
    const connection = await as("app");
    await openSender(connection, "own-queue");
    for (const type of ["queue", "topic"] as const) {
      const refused = openReceiver(connection, consumerOf("foreign", type));
      await expect(refused).rejects.toMatchObject({ condition: "amqp:unauthorized-access" });
    }
    const anonymous = await openSender(connection, ANONYMOUS_PRODUCER);
    expect(await send(anonymous, textMessage("foreign", "queue", "x"))).toBe("rejected");
    await expect((await administer()).checkQueue("foreign")).rejects.toThrow("404");
  });

  // In the other profile NATS enforces the rights, so the gateway learns of a refusal only when the node is used.
  if (profile === "rabbitmq")
    it("a login creates only entities that it may use", async () => {
      const connection = await as("owner");
      const anonymous = await openSender(connection, ANONYMOUS_PRODUCER);
      const denied = { condition: "amqp:unauthorized-access" };
      for (const type of ["queue", "topic"] as const) {
        const target = { address: "refused", capabilities: [type] };
        await expect(openSender(connection, { target })).rejects.toMatchObject(denied);
        await expect(openReceiver(connection, consumerOf("refused", type))).rejects.toMatchObject(denied);
        expect(await send(anonymous, textMessage("refused", type, "x"))).toBe("rejected");
      }
      await expect((await administer()).checkQueue("refused")).rejects.toThrow("404");
      await expect((await administer()).checkExchange("refused")).rejects.toThrow("404");
    });

  it("a consumer whose selector is refused creates nothing", async () => {
    for (const type of ["queue", "topic"] as const)
      await expect(openReceiver(await as("admin"), consumerOf("refused", type, "a = "))).rejects.toMatchObject({
        description: expect.stringContaining("selector"),
      });
    await expect((await administer()).checkQueue("refused")).rejects.toThrow("404");
    await expect((await administer()).checkExchange("refused")).rejects.toThrow("404");
  });

  it("a deleted temporary queue is not created again, and a path creates nothing", async () => {
    const connection = await as("admin");
    for (const address of ["amq-gen-gone", "amq-topic-gone", "/queues/missing"])
      await expect(openSender(connection, address)).rejects.toMatchObject({ condition: "amqp:not-found" });
  });
});

it("without the setting, the refusal of a bare name names it", async () => {
  const connection = await connectTo((await bootGateway()).port);
  const missing = "no queue 'jobs' in vhost '/'";
  const advised = { description: `${missing}: declare it, or set AMQP_AUTO_CREATE=1` };
  await expect(openSender(connection, "jobs")).rejects.toMatchObject(advised);
  await expect(openReceiver(connection, "jobs")).rejects.toMatchObject(advised);
  await expect(openSender(connection, "/queues/jobs")).rejects.toMatchObject({ description: missing });
});
