// Two gateways and a NATS client for all tests of a file, with the steps that the tests of shovels share.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { Options } from "amqplib";
import { afterAll, afterEach, beforeAll } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";

export const HERE = "amqp://";

/** The first gateway runs the shovels, and the clients use the second. Each test's shovels end with it. */
export function shovelSite() {
  const { gateway, open, http } = twoGateways(bootGateway);
  let nats: NatsConnection;
  beforeAll(async () => {
    nats = await connect({ servers: gateway(0).natsUrl });
  });
  afterEach(async () => {
    for (const { name } of await http().get("shovels")) await http().ask("DELETE", `parameters/shovel/%2F/${name}`);
  });
  afterAll(() => nats.close());
  const put = (name: string, value: object) => http().ask("PUT", `parameters/shovel/%2F/${name}`, { value });
  return {
    gateway,
    http,
    put,
    open: () => open(1),
    nats: () => nats,
    client: () => jetstream(nats),
    streams: async () => (await jetstreamManager(nats)).streams,
    /** This broker as another one. */
    far: () => gateway(1).url,
    command: (...args: string[]) => runCommand(args, { NATS_URL: gateway(0).natsUrl }),
    async publish(exchange: string, key: string, texts: readonly string[], options?: Options.Publish) {
      const channel = await open(1);
      for (const text of texts) channel.publish(exchange, key, Buffer.from(text), options);
      await channel.waitForConfirms();
    },
    /** Resolves to the next message of a queue, which stays unacknowledged. */
    async next(queue: string) {
      const channel = await open(1);
      return { channel, message: await until(() => channel.get(queue)) };
    },
  };
}
