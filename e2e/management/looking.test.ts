// Looking at messages is neither a delivery nor a use of their queue.
import { connect, type GetMessage } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll } from "../harness/owned.ts";

describe.each([[[]], [["--profile", "rabbitmq"]]])("with the flags %j", (flags) => {
  let gateway: BootedGateway;
  let http: Http;

  beforeAll(async () => {
    gateway = await bootGateway({ args: ["--management-port", "0", ...flags] });
    http = new Http(managementUrl(gateway));
  });
  afterAll(releaseAll);

  const look = (queue: string, count: number, ackmode = "ack_requeue_true") =>
    http.ask("POST", `queues/%2F/${queue}/get`, { count, ackmode, encoding: "auto" });

  it.for(["ack_requeue_true", "reject_requeue_true"])("%s shows the delivery count, and keeps it", async (ackmode) => {
    const connection = await connect(gateway.url);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue(ackmode, { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 4 } });
    for (let n = 0; n < 300; n++) channel.sendToQueue(ackmode, Buffer.from(`${n}`));
    await channel.waitForConfirms();
    for (let n = 0; n < 3; n++) channel.reject((await channel.get(ackmode)) as GetMessage, true);
    await channel.checkQueue(ackmode);
    const counted = { properties: { headers: { "x-delivery-count": 3 } } };
    const fresh = Array.from({ length: 199 }, (_, n) => ({
      payload: `${n + 1}`,
      redelivered: false,
      message_count: 298 - n,
    }));
    for (let n = 0; n < 6; n++)
      expect((await look(ackmode, 200, ackmode)).body).toMatchObject([{ redelivered: true, ...counted }, ...fresh]);
    expect([await channel.get(ackmode), await channel.get(ackmode)]).toMatchObject([
      counted,
      { fields: { redelivered: false } },
    ]);
    await connection.close();
  });

  it("lets a queue expire while it is looked at", async () => {
    await http.ask("PUT", "queues/%2F/brief", { arguments: { "x-expires": 1_000 } });
    const statuses = async (): Promise<number[]> =>
      (await Promise.all([look("brief", 1), http.ask("GET", "queues/%2F/brief/peek")])).map(({ status }) => status);
    await expect.poll(statuses).toEqual([404, 404]);
  });
});
