// A command makes no request to NATS that its answer does not need. These tests count the requests of a real gateway.
import { expect, it } from "vitest";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { fill, openSite } from "../../harness/sites/distant.ts";
import { server } from "../../harness/sites/site.ts";

const BODY = Buffer.from("m");

async function start(env: Record<string, string> = {}) {
  const tap = await NatsTap.start((await server("")).port);
  const open = () => openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1, env: { NATS_URL: tap.url, ...env } });
  const site = await open();
  const requestsOf = async (work: () => Promise<unknown>, subjects = /^\$JS\.API\./): Promise<number> => {
    let requests = 0;
    tap.intercept = ({ subject }) => {
      if (subjects.test(subject)) requests++;
      return false;
    };
    await work();
    return requests;
  };
  return { tap, site, open, requestsOf, channel: await site.channel() };
}

it("the declaration of an exchange waits for no earlier publish", async () => {
  const { tap, channel } = await start();
  await channel.assertExchange("orders", "topic");
  tap.hold(/^amqp\.orders\./);
  let isConfirmed = false;
  channel.publish("orders", "paid", BODY, {}, () => {
    isConfirmed = true;
  });
  await channel.assertExchange("orders", "topic");
  expect(isConfirmed).toBe(false);
});

it("messages with a CC key share their syncs of the topology", async () => {
  const { channel, requestsOf } = await start();
  for (const queue of ["a", "b"]) await channel.assertQueue(queue);
  const requests = await requestsOf(() => {
    for (let count = 0; count < 2_000; count++) channel.sendToQueue("a", BODY, { CC: "b" });
    return channel.waitForConfirms();
  });
  expect(requests).toBeLessThan(500);
  for (const queue of ["a", "b"]) expect(await channel.checkQueue(queue)).toMatchObject({ messageCount: 2_000 });
});

it("a classic queue's bind reads the stream's end once", async () => {
  const { channel, requestsOf } = await start();
  await channel.assertQueue("q");
  const bindAll = async (): Promise<void> => {
    for (let key = 0; key < 200; key++) await channel.bindQueue("q", "amq.direct", `${key}`);
  };
  expect(await requestsOf(bindAll, /^\$JS\.API\.(STREAM|DIRECT)\..*\.AMQP\b/)).toBeLessThan(300);
});

it("an unbind asks none of the limited queues that are empty, and waits for one that is not", async () => {
  const { channel, requestsOf } = await start();
  const limited = { maxLength: 10, deadLetterExchange: "amq.topic", arguments: { "x-queue-type": "quorum" } };
  for (let index = 0; index < 100; index++) await channel.assertQueue(`limited${index}`, limited);
  for (const queue of ["dead", "other"]) await channel.assertQueue(queue);
  const requests: number[] = [];
  for (let round = 1; round <= 5; round++) {
    await channel.bindQueue("dead", "amq.topic", "#");
    await fill(channel, "other", 1, BODY);
    requests.push(await requestsOf(() => channel.unbindQueue("dead", "amq.topic", "#")));
  }
  // The queues' owners start in the background of the first rounds.
  expect(Math.min(...requests)).toBeLessThan(30);
  await channel.bindQueue("dead", "amq.topic", "#");
  await fill(channel, "limited7", 900, BODY);
  await channel.unbindQueue("dead", "amq.topic", "#");
  expect(await channel.checkQueue("dead")).toMatchObject({ messageCount: 890 });
});

it.for([1, 2])("a move with %i copies of each message repeats one batch at most", async (copies) => {
  const { site, channel, requestsOf } = await start({ AMQP_MANAGEMENT_PORT: "0" });
  for (const queue of ["from", "to0", "to1"]) await channel.assertQueue(queue);
  for (let index = 0; index < copies; index++) await channel.bindQueue(`to${index}`, "amq.headers", "");
  await fill(channel, "from", 3_000, BODY);
  const http = new Http(managementUrl(site.gateway));
  const move = () => http.ask("POST", "queues/%2F/from/move", { to_exchange: "amq.headers" });
  // Each batch ends with the records of its originals.
  const records = await requestsOf(move, /\$txn\.from\./);
  expect(await channel.checkQueue("to0")).toMatchObject({ messageCount: 3_000 });
  expect(records).toBeLessThanOrEqual(3_000 + (copies - 1) * 500);
});

it("a bind that creates nothing counts for no limit", async () => {
  const { site, channel } = await start({ AMQP_MAX_BINDINGS: "2", AMQP_MAX_NAMESPACE_BINDINGS: "4" });
  const other = await site.channel();
  await channel.assertQueue("q");
  await other.bindExchange("amq.fanout", "amq.topic", "exchange");
  await other.bindQueue("q", "amq.direct", "foreign");
  for (let round = 0; round < 5; round++) {
    for (const key of ["a", "b", "foreign"]) await channel.bindQueue("q", "amq.direct", key);
    await channel.bindExchange("amq.fanout", "amq.topic", "exchange");
  }
  for (const key of ["a", "foreign"]) await other.unbindQueue("q", "amq.direct", key);
  await channel.bindQueue("q", "amq.direct", "c");
  channel.on("error", () => undefined);
  await expect(channel.bindQueue("q", "amq.direct", "d")).rejects.toThrow("this connection has 2 bindings");
});

it("a get counts a backlog exactly after a restart, beside many keys", async () => {
  const { site, open, channel } = await start();
  for (const queue of ["q", "other"]) await channel.assertQueue(queue);
  for (const key of ["*.paid", "eu.#"]) await channel.bindQueue("q", "amq.topic", key);
  await channel.bindQueue("other", "amq.topic", "*.sent");
  for (let id = 0; id < 30_000; id++) channel.publish("amq.topic", `${id}.${id < 2_000 ? "paid" : "sent"}`, BODY);
  await channel.waitForConfirms();
  await site.gateway.stop();
  expect(await (await (await open()).channel()).get("q")).toMatchObject({ fields: { messageCount: 1_999 } });
});
