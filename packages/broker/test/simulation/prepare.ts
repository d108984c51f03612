import type { QueueSpec } from "../../../core/src/ports/virtual-host.ts";
import { Client, type Received } from "./client.ts";
import { EXCHANGE, type Gateway, type Settings, Site } from "./site.ts";

/**
 * Two gateways, of which the first leads. The follower's client has a queue, whose messages a second queue keeps in the
 * stream.
 */
export async function prepare(spec: Partial<QueueSpec> = {}, settings: Settings = {}) {
  const site = new Site(settings);
  const [leader, follower] = [await site.start(), await site.start()];
  const client = new Client(site, follower);
  const ids: string[] = [];
  const publish = async (through: Client) => void ids.push((await through.publish(EXCHANGE, "key")).id);
  for (const [name, own] of [
    ["unread", {}],
    ["work", spec],
  ] as const) {
    await client.declare(name, own);
    await client.bind(name, "key");
  }
  const connect = () => new Client(site, site.gateways[0] as Gateway);
  return {
    site,
    leader,
    follower,
    client,
    connect,
    publish,
    /** Publishes a message for each letter, and then holds (h), acknowledges (a) or leaves (-) it. */
    async handle(pattern: string) {
      for (const letter of pattern) {
        await publish(client);
        const message = letter === "-" ? undefined : await client.get("work");
        if (letter === "a") client.settle(message as Received, "ack");
      }
    },
    async restartAll() {
      for (const gateway of site.gateways.toReversed()) await gateway.stop();
      await site.nats.restart(50);
      await site.start();
    },
    /** The numbers of the queue's messages. A redelivered one ends with `!`. */
    async remaining() {
      const [reader, found] = [connect(), [] as string[]];
      for (let got = await reader.get("work"); got !== undefined; got = await reader.get("work"))
        found.push(`${ids.indexOf(got.seen.id)}${got.seen.redelivered ? "!" : ""}`);
      return found.join(" ");
    },
  };
}
