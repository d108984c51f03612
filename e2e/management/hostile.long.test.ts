// What the management API gets from scanners, mistaken scripts and hostile users: it answers, and nobody else notices.
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { opsPort } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";

let gateway: Gateway;
let http: Http;

beforeAll(async () => {
  gateway = await startGateway({ args: ["--management-port", "0", "--ops-port", "0", "--names", "escaped"] });
  http = new Http(managementUrl(gateway));
});
afterAll(releaseAll);

it.each(["//[", "http://[", "*", "//", "/api/%", "/api/queues/%2F/%FF"])(
  "answers what is no address: %s",
  async (path) => {
    for (const port of [new URL(http.url).port, opsPort(gateway)]) {
      const sent = request({ host: "127.0.0.1", port, path, headers: { authorization: "Basic YTpi" } }).end();
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      response.resume();
      expect([400, 404]).toContain(response.statusCode);
    }
  },
);

it("asks NATS for no name that is longer than a subject", async () => {
  const name = "a".repeat(9_000);
  expect(await http.ask("GET", `queues/%2F/${name}`)).toMatchObject({ status: 404 });
  expect(await http.ask("PUT", `queues/%2F/${name}`, {})).toMatchObject({ status: 400 });
  expect(gateway.lines.filter(({ msg }) => msg.includes("disconnected"))).toEqual([]);
});

it("names what is too large about a message", async () => {
  const properties = { headers: { a: "b".repeat(60_000) } };
  const { body } = await http.ask("POST", "exchanges/%2F/amq.topic/publish", {
    routing_key: "a",
    payload: "",
    properties,
  });
  expect(body.reason).toMatch(/^properties of \d+ octets are larger than the maximum/);
});

it("takes no more messages than it can return", async () => {
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("large");
  for (let n = 0; n < 9; n++) channel.sendToQueue("large", Buffer.alloc(4 * 2 ** 20, "x"));
  await channel.waitForConfirms();
  await connection.close();
  expect(await http.get("queues/%2F/large/peek?count=9&truncate=1")).toHaveLength(8);
  const wanted = { count: 9, ackmode: "ack_requeue_false", truncate: 1 };
  const { body } = await http.ask("POST", "queues/%2F/large/get", wanted);
  expect(body.map((message: { message_count: number }) => message.message_count)).toEqual([8, 7, 6, 5, 4, 3, 2, 1]);
  expect((await http.ask("POST", "queues/%2F/large/get", wanted)).body).toHaveLength(1);
});

it("serves others while it matches regular expressions that take for ever", async () => {
  await http.ask("PUT", `queues/%2F/${"a".repeat(60)}`, {});
  const answered: string[] = [];
  const slow = Array.from({ length: 4 }, async () => {
    const { status, body } = await http.ask(
      "GET",
      `queues?page=1&use_regex=true&name=${encodeURIComponent("(a+)+$Z")}`,
    );
    answered.push("slow");
    expect([status, body.reason]).toEqual([400, expect.stringContaining("takes too long")]);
  });
  await Promise.race(slow);
  await http.get("overview");
  answered.push("other");
  await Promise.all(slow);
  expect(answered.at(-1)).toBe("slow");
});

it("refuses definitions whose policies take for ever to match", async () => {
  const name = `${"a".repeat(60)}!`;
  const policy = { name: "p", "apply-to": "queues", definition: { "message-ttl": 1_000 }, priority: 0 };
  const definitions = {
    queues: [{ name, durable: true, auto_delete: false, arguments: {} }],
    policies: [{ ...policy, pattern: "^(a+)+$" }],
  };
  const { status, body } = await http.ask("POST", "definitions/%2F", definitions);
  expect([status, body.reason]).toEqual([400, expect.stringContaining("take too long")]);
  expect(await http.ask("GET", `queues/%2F/${encodeURIComponent(name)}`)).toMatchObject({ status: 404 });
});

it.each([
  [{ queues: [{ name: "twice" }, { name: "twice", durable: false }] }, "queues[1]: twice is defined twice"],
  [{ queues: [{ name: "twice" }, { name: "other", vhost: "nowhere" }] }, "or add it to AMQP_VHOSTS"],
])("imports nothing of definitions that cannot all be made: %j", async (definitions, reason) => {
  const answer = await http.ask("POST", "definitions", definitions);
  expect(answer).toMatchObject({ status: 400, body: { reason: expect.stringContaining(reason) } });
  expect(await http.ask("GET", "queues/%2F/twice")).toMatchObject({ status: 404 });
});

it("says that NATS is away, rather than that the gateway has a bug", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_NATS_TIMEOUT: "2" };
  const api = new Http(managementUrl(await startGateway({ env, args: ["--management-port", "0"] })));
  await api.ask("PUT", "queues/%2F/jobs", {});
  await nats.kill();
  const answer = await api.ask("GET", "queues/%2F/jobs");
  // The request's timeout and the wait for a reconnect both end after two seconds.
  const reason = expect.stringMatching(/^NATS (does not answer|is disconnected): try again/);
  expect(answer).toMatchObject({ status: 503, body: { reason } });
});

it("names a pause of the gateway when a request times out after it", async () => {
  const nats = await startNats();
  const paused = await startGateway({
    env: { NATS_URL: nats.url, AMQP_NATS_TIMEOUT: "2" },
    args: ["--management-port", "0"],
  });
  const api = new Http(managementUrl(paused));
  await api.ask("PUT", "queues/%2F/jobs", {});
  process.kill(paused.pid, "SIGSTOP");
  await sleep(3_500);
  nats.freeze();
  process.kill(paused.pid, "SIGCONT");
  const answer = await api.ask("GET", "queues/%2F/jobs").finally(() => nats.thaw());
  const reason = expect.stringMatching(/^the gateway stood still for [\d.]+ s: try again/);
  expect(answer).toMatchObject({ status: 503, body: { reason } });
});
