/** A gateway in this process, whose state tests prepare and read through the management API. */

import { type BootedGateway, bootGateway } from "@amqp/harness/gateways/booted.ts";
import { Http, managementUrl } from "@amqp/harness/gateways/http.ts";
import { type Channel, connect } from "amqplib";
import { expect, onTestFinished } from "vitest";
import type { Env } from "./config/parsed.ts";

export const ALL_RIGHTS = { configure: ".*", write: ".*", read: ".*" } as const;
const LOGIN = "admin:secret";

export class Managed extends Http {
  readonly gateway: BootedGateway;

  private constructor(gateway: BootedGateway) {
    super(managementUrl(gateway), LOGIN);
    this.gateway = gateway;
  }

  static async boot(env: Env = {}, dataDir?: string): Promise<Managed> {
    const defaults = { AMQP_PROFILE: "rabbitmq", AMQP_USER: LOGIN, AMQP_MANAGEMENT_PORT: "0" };
    return new Managed(await bootGateway({ env: { ...defaults, ...env }, ...(dataDir && { dataDir }) }));
  }

  async put(path: string, body: object = {}): Promise<void> {
    const reply = await this.ask("PUT", path, body);
    expect(reply.status, JSON.stringify(reply.body)).toBeLessThan(300);
  }

  async has(path: string): Promise<boolean> {
    const { status } = await this.ask("GET", path);
    expect([200, 404]).toContain(status);
    return status === 200;
  }

  /** Declares a queue with these messages. Each has its body also as its ids and as the header `tag`. */
  async fill(queue: string, bodies: Iterable<string> = [], vhost = "%2F"): Promise<void> {
    await this.put(`queues/${vhost}/${queue}`, { durable: true });
    for (const payload of bodies) {
      const properties = { message_id: payload, correlation_id: payload, headers: { tag: payload } };
      const message = { routing_key: queue, payload, payload_encoding: "string", properties };
      expect((await this.ask("POST", `exchanges/${vhost}/amq.default/publish`, message)).body.routed).toBe(true);
    }
  }

  /** Empties a queue, and returns the joined bodies. */
  async drain(queue: string, vhost = "%2F"): Promise<string> {
    const { body } = await this.ask("POST", `queues/${vhost}/${queue}/get`, {
      count: 99,
      ackmode: "ack_requeue_false",
    });
    return body.map(({ payload }: { payload: string }) => payload).join("");
  }

  /** Opens a channel on a connection that ends with the test. */
  async channel(vhost = "", login: string = LOGIN): Promise<Channel> {
    const connection = await connect(`amqp://${login}@127.0.0.1:${this.gateway.port}/${vhost}`);
    connection.on("error", () => undefined);
    onTestFinished(() => connection.close().catch(() => undefined));
    return await connection.createChannel();
  }
}
