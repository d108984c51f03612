// Typed HTTP clients refuse an answer that lacks a field. Each answer has the fields and types of a real RabbitMQ's.
import { connect } from "amqplib";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { freePorts } from "../../harness/free-ports.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missingRabbitMq, startRabbitMq } from "./rabbitmq.ts";

const KEYS = ["order.#", "order.*.paid", "a b", "(e)!", "a:b/c", "a+b", "~", "50%", "é'", ""];
const POLICY = { pattern: "^q$", definition: { "max-length": 99 } };

/** Their keys are data. */
const FREE_TABLES = /\.(arguments|value|cluster_state|socket_opts|ra_open_file_metrics|metrics_gc_queue_length)$/;
/** What the gateway does not measure or record: docs/reference/http-api.md. */
const ABSENT = [
  /\.(message_stats(\.\w+)?|idle_since|incoming|outgoing|deliveries|consumer_timeout|(recv|send)_\w+)$/,
  /^(overview|vhosts|nodes)\..*_details$|^queues\.\w+_details\.rate$/,
  /^nodes\.((connection|channel|queue)_(created|closed|declared|deleted))$/,
  /^connections\.(peer_cert|ssl)_\w+$|^channels\.\w+_uncommitted$/,
  /^queues\.(message_bytes\w*|messages_\w*(ram|paged_out|persistent|dlx|high|normal|returned))$/,
  /^queues\.(consumer_(capacity|utilisation)|storage_version|open_files|publishers|exclusive_consumer_tag)$/,
  /^exchanges\.user_who_performed_action$|^definitions\.(original_\w+|explanation|metadata|description|limits)$/,
];

async function prepare(url: string, http: Http): Promise<Http> {
  const shows = (path: string, fields: object): Promise<void> =>
    vi.waitFor(async () => expect(await http.get(path)).toMatchObject(fields), { timeout: PATIENCE, interval: 250 });
  await shows("overview", {});
  const connection = await connect(url);
  connection.on("error", () => undefined);
  const channel = await connection.createConfirmChannel();
  await channel.assertExchange("x", "topic");
  await channel.assertQueue("q");
  await channel.assertQueue("quorum", { arguments: { "x-queue-type": "quorum" } });
  for (const key of KEYS) await channel.bindQueue("q", "x", key);
  await channel.consume("q", () => undefined, { exclusive: true, priority: 3 });
  channel.publish("x", "", Buffer.from("a"));
  await channel.waitForConfirms();
  for (const [path, body] of Object.entries({
    "policies/%2F/p": POLICY,
    "operator-policies/%2F/p": POLICY,
    "vhost-limits/%2F/max-queues": { value: 99 },
    "user-limits/guest/max-channels": { value: 99 },
    "global-parameters/g": { value: 1 },
    "topic-permissions/%2F/guest": { exchange: "x", write: ".*", read: ".*" },
  }))
    expect((await http.ask("PUT", path, body, { "content-type": "application/json" })).status, path).toBeLessThan(300);
  // RabbitMQ's statistics appear after some seconds.
  await shows("queues/%2F/q", { messages: 1, consumer_details: [{ channel_details: { number: 1 } }] });
  await shows("channels", [{ messages_unacknowledged: 1 }]);
  await shows("queues/%2F/quorum", { messages: 0 });
  await shows("connections", [{ channels: 1 }]);
  return http;
}

const typeOf = (value: unknown): string => (Array.isArray(value) ? "array" : typeof value);

/** The fields of RabbitMQ's answer that ours lacks, or has with another type. A list is compared by its first item. */
function differences(theirs: unknown, ours: unknown, path: string): readonly string[] {
  if (ours === undefined) return [path];
  if (theirs === null || ours === null) return [];
  if (typeOf(theirs) !== typeOf(ours)) return [`${path}: ${typeOf(ours)} instead of ${typeOf(theirs)}`];
  if (Array.isArray(theirs) && Array.isArray(ours))
    return theirs.length > 0 && ours.length > 0 ? differences(theirs[0], ours[0], path) : [];
  if (typeof theirs !== "object" || FREE_TABLES.test(path)) return [];
  return Object.entries(theirs).flatMap(([key, value]) => differences(value, Reflect.get(ours, key), `${path}.${key}`));
}

describe.skipIf(missingRabbitMq() !== undefined)("the HTTP API beside RabbitMQ's", () => {
  let ours: Http;
  let theirs: Http;
  let urls: readonly [string, string];
  beforeAll(async () => {
    const [port] = await freePorts(1);
    const gateway = await bootGateway({
      args: ["--profile", "rabbitmq", "--management-port", "0", "--user", "guest:guest"],
    });
    ours = await prepare(gateway.url, new Http(managementUrl(gateway)));
    urls = [gateway.url, await startRabbitMq(port, ["rabbitmq_shovel_management"])];
    theirs = await prepare(urls[1], new Http(`http://127.0.0.1:${port}`));
  });

  it.each(
    `overview nodes whoami cluster-name connections channels consumers queues queues/%2F/q queues/%2F/quorum exchanges
    exchanges/%2F/x bindings vhosts vhosts/%2F users users/guest permissions topic-permissions policies operator-policies
    vhost-limits user-limits global-parameters/g feature-flags definitions definitions/%2F health/checks/alarms`.split(
      /\s+/,
    ),
  )("%s has RabbitMQ's fields", async (path) => {
    const found = differences(await theirs.get(path), await ours.get(path), path.replace(/\/.*/, ""));
    expect(found.filter((field) => !ABSENT.some((pattern) => pattern.test(field)))).toEqual([]);
  });

  it("counts a queue's deliveries as RabbitMQ does, in the fields that exporters read", async () => {
    for (const url of urls) {
      const channel = await (await connect(url)).on("error", () => undefined).createConfirmChannel();
      await channel.assertQueue("counted");
      const send = (count: number): Promise<void> => {
        for (let index = 0; index < count; index++)
          channel.sendToQueue("counted", Buffer.from("m"), { timestamp: 1_700_000_000 });
        return channel.waitForConfirms();
      };
      await send(7);
      let received = 0;
      const { consumerTag } = await channel.consume("counted", () => received++, { noAck: true });
      await expect.poll(() => received).toBe(7);
      await channel.cancel(consumerTag);
      await send(143);
      for (const noAck of [true, false, false]) await channel.get("counted", { noAck });
      channel.ackAll();
      await channel.prefetch(103);
      await channel.consume("counted", () => undefined);
    }
    for (const http of [theirs, ours])
      await expect
        .poll(async () => (await http.get("queues")).find(({ name }: { name: string }) => name === "counted"), {
          interval: 500,
        })
        .toMatchObject({
          ...{ messages_ready: 37, messages_unacknowledged: 103, consumers: 1, head_message_timestamp: 1_700_000_000 },
          message_stats: { publish: 150, deliver: 103, deliver_no_ack: 7, get: 2, get_no_ack: 1, ack: 2, redeliver: 0 },
        });
  });

  // After the lists, because RabbitMQ shows a shovel's connections among them.
  it("shovels and their parameters have RabbitMQ's fields", async () => {
    const value = { "src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to" };
    for (const http of [ours, theirs]) {
      await http.ask("PUT", "parameters/shovel/%2F/s", { value }, { "content-type": "application/json" });
      await expect.poll(() => http.get("shovels"), { interval: 250 }).toMatchObject([{ state: "running" }]);
    }
    for (const path of ["shovels", "shovels/vhost/%2F/s", "parameters/shovel", "parameters/shovel/%2F/s"])
      expect(differences(await theirs.get(path), await ours.get(path), path)).toEqual([]);
  });

  it("lists RabbitMQ's key for each binding, and finds a binding by it and by its routing key", async () => {
    const path = "bindings/%2F/e/x/q/q";
    const keysOf = async (http: Http): Promise<string[]> =>
      (await http.get(path)).map((each: { properties_key: string }) => each.properties_key).sort();
    const keys = await keysOf(theirs);
    expect(await keysOf(ours)).toEqual(keys);
    for (const key of [...keys, "order.#", "order.*.paid", "a b", "a:b/c"].map(encodeURIComponent))
      expect(await ours.get(`${path}/${key}`)).toEqual(await theirs.get(`${path}/${key}`));
  });
});
