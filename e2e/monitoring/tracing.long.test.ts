// Traces as a collector receives them over HTTP, for messages of clients that carry a trace's context.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo as connect10, openReceiver, openSender, send } from "../harness/rhea/links.ts";

afterAll(releaseAll);

const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT = "00f067aa0ba902b7";
const traceparent = `00-${TRACE}-${PARENT}-01`;

/** Of an export request (opentelemetry-proto, in JSON), what is tested. */
interface ExportRequest {
  readonly resourceSpans: readonly {
    readonly scopeSpans: readonly {
      readonly spans: readonly {
        readonly name: string;
        readonly traceId: string;
        readonly parentSpanId?: string;
        readonly startTimeUnixNano: string;
        readonly endTimeUnixNano: string;
      }[];
    }[];
  }[];
}

interface Received {
  readonly path: string | undefined;
  readonly type: string | undefined;
  readonly body: Buffer;
}

async function startCollector(): Promise<{
  readonly url: string;
  readonly received: readonly Received[];
  stop(): void;
}> {
  const received: Received[] = [];
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray());
    received.push({ path: request.url, type: request.headers["content-type"], body });
    response.writeHead(200, { "content-type": request.headers["content-type"] }).end();
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, received, stop: () => server.close() };
}

it("has a span for each publish and each delivery, in the trace of the message, which is not changed", async () => {
  const collector = await startCollector();
  const gateway = await startGateway({
    env: { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_EXPORTER_OTLP_PROTOCOL: "http/json" },
  });
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("orders");
  channel.sendToQueue("orders", Buffer.from("m"), { headers: { first: 1, traceparent, last: "x" } });
  await channel.waitForConfirms();
  const message = await channel.get("orders", { noAck: true });
  expect(message === false ? message : message.properties.headers).toEqual({ first: 1, traceparent, last: "x" });
  await connection.close();

  const connection10 = await connect10(gateway.port);
  const { messages } = await openReceiver(connection10, { source: "/queues/orders", credit_window: 10 });
  const sender = await openSender(connection10, "/queues/orders");
  await send(sender, { body: "m", application_properties: { "Diagnostic-Id": traceparent } });
  await expect.poll(() => messages.length).toBe(1);
  connection10.close();
  await gateway.stop();

  const spans = collector.received.flatMap(({ path, body }) => {
    expect(path).toBe("/v1/traces");
    const { resourceSpans } = JSON.parse(body.toString()) as ExportRequest;
    return resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((each) => each.spans));
  });
  expect(spans.map(({ name }) => name).sort()).toEqual([
    "deliver orders",
    "deliver orders",
    "publish orders",
    "publish orders",
  ]);
  for (const { traceId, parentSpanId, startTimeUnixNano, endTimeUnixNano } of spans) {
    expect({ traceId, parentSpanId }).toEqual({ traceId: TRACE, parentSpanId: PARENT });
    expect(BigInt(endTimeUnixNano)).toBeGreaterThanOrEqual(BigInt(startTimeUnixNano));
  }
  collector.stop();
});

it("sends protobuf by default, of every worker, and nothing of traces that are not sampled", async () => {
  const collector = await startCollector();
  const env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url };
  const gateway = await startGateway({ env, args: ["--workers", "2"] });
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("orders");
  const headersOf = (flags: string): object => ({ headers: { traceparent: traceparent.replace(/01$/, flags) } });
  channel.publish("", "orders", Buffer.from("m"), headersOf("01"));
  channel.publish("", "unseen", Buffer.from("m"), headersOf("00"));
  await channel.waitForConfirms();
  await connection.close();
  await gateway.stop();
  expect(collector.received.map(({ type }) => type)).toEqual(["application/x-protobuf"]);
  const text = collector.received[0]?.body.toString("latin1");
  expect(text).toContain("publish orders");
  expect(text).toContain(Buffer.from(TRACE, "hex").toString("latin1"));
  expect(text).not.toContain("unseen");
  collector.stop();
});

it("follows OpenTelemetry's variables for sampling and resources", async () => {
  const collector = await startCollector();
  const gateway = await startGateway({
    env: {
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      OTEL_TRACES_SAMPLER: "parentbased_traceidratio",
      OTEL_TRACES_SAMPLER_ARG: "0",
      OTEL_RESOURCE_ATTRIBUTES: "team=billing",
      OTEL_SERVICE_NAME: "front-door",
    },
  });
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  for (const [queue, headers] of Object.entries({ orders: { traceparent }, unseen: {} })) {
    await channel.assertQueue(queue);
    channel.sendToQueue(queue, Buffer.from("m"), { headers });
  }
  await channel.waitForConfirms();
  await connection.close();
  await gateway.stop();
  const text = collector.received.map(({ body }) => body.toString("latin1")).join();
  for (const part of ["publish orders", "billing", "front-door"]) expect(text).toContain(part);
  expect(text).not.toContain("unseen");
  collector.stop();
});

it("exports no argument of the process, and takes the service's name from the resource attributes", async () => {
  const collector = await startCollector();
  const gateway = await startGateway({
    env: { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_RESOURCE_ATTRIBUTES: "service.name=front-door" },
    args: ["--user", "admin:hunter2"],
  });
  const connection = await connect(`amqp://admin:hunter2@127.0.0.1:${gateway.port}`);
  const channel = await connection.createConfirmChannel();
  channel.sendToQueue("orders", Buffer.from("m"));
  await channel.waitForConfirms();
  await connection.close();
  await gateway.stop();
  collector.stop();
  const text = collector.received.map(({ body }) => body.toString("latin1")).join();
  expect(text).not.toContain("hunter2");
  for (const part of ["process.pid", "front-door"]) expect(text).toContain(part);
});

it("exports to Zipkin without an OTLP endpoint", async () => {
  const collector = await startCollector();
  const gateway = await startGateway({
    env: { OTEL_TRACES_EXPORTER: "zipkin", OTEL_EXPORTER_ZIPKIN_ENDPOINT: collector.url },
  });
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  channel.sendToQueue("orders", Buffer.from("m"));
  await channel.waitForConfirms();
  await connection.close();
  await gateway.stop();
  collector.stop();
  expect(JSON.parse(String(collector.received[0]?.body))).toMatchObject([{ name: "publish orders" }]);
});
