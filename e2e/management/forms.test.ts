// What the page's forms offer and show, checked against the API without a browser.
import { deflateSync, gzipSync } from "node:zlib";
import { encodeMessage, typed } from "@amqp/codec10";
import * as fc from "fast-check";
import { beforeAll, expect, it } from "vitest";
import * as keys from "../../apps/console/src/dialogs/keys.ts";
import { fromRows, toRows } from "../../apps/console/src/dialogs/rows.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

let http: Http;
beforeAll(async () => {
  const args = ["--profile=rabbitmq", "--servicebus", "--servicebus-admin-port=none", "--management-port=0"];
  http = new Http(managementUrl(await bootGateway({ args })));
});

function examples(offered: keys.Keys, without: RegExp = /^$/): Record<string, unknown> {
  const rows = Object.entries(offered).map(([name, { type, example }]) => ({ name, type, text: example }));
  return fromRows(rows.filter(({ name }) => !without.test(name)));
}

async function accept(method: string, path: string, body: object = {}): Promise<void> {
  const reply = await http.ask(method, path, body);
  expect(reply.status, `${path}: ${reply.body?.reason}`).toBeLessThan(300);
}

it("the API accepts the example of every key", async () => {
  for (const [type, without] of Object.entries({
    classic: /max-age|delivery|strategy|retry/,
    quorum: /max-(age|priority)/,
    stream: /^(?!x-max-age)/,
  }))
    await accept("PUT", `queues/%2F/${type}`, {
      arguments: { "x-queue-type": type, ...examples(keys.QUEUE_ARGUMENTS, without) },
    });
  await accept("PUT", "exchanges/%2F/late", {
    type: "x-delayed-message",
    arguments: examples(keys.EXCHANGE_ARGUMENTS),
  });
  await accept("POST", "bindings/%2F/e/amq.headers/q/classic", { arguments: examples(keys.BINDING_ARGUMENTS) });
  await accept("PUT", "policies/%2F/p", { pattern: "^none", definition: examples(keys.POLICY_KEYS) });
  await accept("PUT", "operator-policies/%2F/p", { pattern: "^none", definition: examples(keys.OPERATOR_POLICY_KEYS) });
  await accept("POST", "exchanges/%2F/amq.default/publish", {
    routing_key: "classic",
    payload: "",
    properties: examples(keys.MESSAGE_PROPERTIES),
  });
  for (const without of [/exchange/, /queue/])
    await accept("PUT", `parameters/shovel/%2F/no-${without.source}`, { value: examples(keys.SHOVEL_KEYS, without) });
  for (const [name, value] of Object.entries({
    queue: examples(keys.CALL_FROM_NATS_KEYS, /exchange/),
    exchange: examples(keys.CALL_FROM_NATS_KEYS, /dest-queue/),
    service: examples(keys.CALL_TO_NATS_KEYS),
    "events-queue": examples(keys.EVENTS_FROM_NATS_KEYS, /exchange/),
    // Two shovels may not share a consumer.
    "events-exchange": { ...examples(keys.EVENTS_FROM_NATS_KEYS, /dest-queue/), "src-consumer": "other" },
    "events-out": examples(keys.EVENTS_TO_NATS_KEYS),
  }))
    await accept("PUT", `parameters/shovel/%2F/call-${name}`, { value });

  const { queue, topic, subscription } = keys.ENTITY_PROPERTIES;
  await accept("PUT", "servicebus/archive");
  await accept("PUT", "servicebus/q", { properties: examples(queue, /ForwardTo/) });
  await accept("PUT", "servicebus/t", { kind: "topic", properties: examples(topic) });
  await accept("PUT", "servicebus/t%2FSubscriptions%2Fs", { properties: examples(subscription, /Session/) });
  await accept("PUT", "servicebus/t%2FSubscriptions%2Fs/rules/r", { filter: examples(keys.CORRELATION_FIELDS) });
  await accept("POST", "servicebus/q/send", { payload: "", properties: examples(keys.SEND_PROPERTIES) });
  for (const filter of [{}, { subject: "a" }, { properties: { a: null } }])
    expect((await http.ask("PUT", "servicebus/t%2FSubscriptions%2Fs/rules/r", { filter })).status).toBe(400);
});

it("a misspelled policy key gets a whole sentence", async () => {
  const { body } = await http.ask("PUT", "policies/%2F/bad", { pattern: "", definition: { "x-message-ttl": 1 } });
  expect(body.reason).toMatch(/did you mean message-ttl\?$/);
});

it("rows keep every value that is not edited, and refuse to round or drop one", async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (object) => {
      expect(JSON.stringify(fromRows(JSON.parse(JSON.stringify(toRows(object)))))).toBe(JSON.stringify(object));
    }),
  );
  expect(() => fromRows([{ name: "id", type: "number", text: "9007199254740993" }])).toThrow("would be rounded");
  expect(() => fromRows([...toRows({ a: 1 }), ...toRows({ a: 2 })])).toThrow("a is given twice");
});

it("peek decodes compressed bodies and AMQP 1.0 values, within a limit", async () => {
  await accept("PUT", "queues/%2F/bodies");
  const values = ["Grüße", typed("map", [["n", 1]])].map((value) =>
    encodeMessage({ body: { type: "amqp-value", value } }),
  );
  const first = gzipSync("0123456789+");
  for (const body of [first, deflateSync("a"), ...values, gzipSync("a".repeat(2 ** 20)), Buffer.from("x-ray")]) {
    const payload = Buffer.from(body).toString("base64");
    await accept("POST", "exchanges/%2F/amq.default/publish", {
      routing_key: "bodies",
      payload,
      payload_encoding: "base64",
    });
  }
  const messages: { decoded?: object }[] = await http.get("queues/%2F/bodies/peek?decode=true&truncate=10");
  expect(messages.map(({ decoded }) => decoded)).toEqual([
    { text: "0123456789", from: "gzip", truncated: true },
    { text: "a", from: "deflate", truncated: false },
    { text: "Grüße", from: "amqp-string", truncated: false },
    { text: '{"n":1}', from: "amqp-value", truncated: false },
    undefined,
    undefined,
  ]);
});

it("an import leaves out a binding to RabbitMQ's trace exchange, and the queue reports its bytes", async () => {
  const bindings = [
    { vhost: "/", source: "amq.rabbitmq.trace", destination: "traced", destination_type: "queue", routing_key: "#" },
  ];
  const { headers } = await http.ask("POST", "definitions", { queues: [{ vhost: "/", name: "traced" }], bindings });
  expect(headers.get("import-notes")).toContain("left out: bindings");
  expect((await http.get("queues/%2F/traced")).message_bytes).toBe(0);
  for (const payload of ["one", "two"])
    await accept("POST", "exchanges/%2F/amq.default/publish", { routing_key: "traced", payload });
  await expect.poll(async () => (await http.get("queues/%2F/traced")).message_bytes).toBe(6);
});
