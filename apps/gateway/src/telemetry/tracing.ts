/**
 * Distributed tracing by OpenTelemetry: where an exporter or an OTLP endpoint is set, a span for each message that a
 * client publishes, until it is stored, and one for each delivery, since it was stored. They belong to the trace that
 * the publisher named in the message, which goes on unchanged. OpenTelemetry's other variables are its own.
 */
import type { Tracer } from "@amqp/broker";
import { BootError } from "@amqp/util";
import { readVersion } from "../version.ts";
import type { Logger } from "./log.ts";

export interface Tracing {
  readonly tracer: Tracer;
  /** Exports the remaining spans. */
  stop(): Promise<void>;
}

/** Starts the export of traces. Undefined if tracing is not configured. Nothing is loaded then. */
export async function startTracing(env: NodeJS.ProcessEnv, log: Logger): Promise<Tracing | undefined> {
  const hasExporter = !["", "none"].includes(env.OTEL_TRACES_EXPORTER?.trim() ?? "");
  if (!(hasExporter || env.OTEL_EXPORTER_OTLP_ENDPOINT || env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT)) return undefined;
  if (env.OTEL_SDK_DISABLED?.trim().toLowerCase() === "true") return undefined;
  const { diag, DiagLogLevel, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } = await import("@opentelemetry/api");
  const { diagLogLevelFromString } = await import("@opentelemetry/core").catch((cause: unknown) => {
    throw new BootError(
      "tracing is configured, but OpenTelemetry cannot be loaded",
      "install the gateway with its optional dependencies, or set OTEL_SDK_DISABLED=true",
      { cause },
    );
  });
  const { createProvider } = await import("./trace-provider.ts");
  const say = (text: string, ...more: readonly unknown[]): void => log.warn({ more }, `OpenTelemetry: ${text}`);
  const level = diagLogLevelFromString(env.OTEL_LOG_LEVEL || undefined) ?? DiagLogLevel.WARN;
  diag.setLogger({ error: say, warn: say, info: say, debug: say, verbose: say }, level);
  const provider = await createProvider(env.OTEL_SERVICE_NAME);
  const spans = provider.getTracer("amqp-gateway", readVersion());
  const within = (properties: Uint8Array): typeof ROOT_CONTEXT => {
    const parent = readContext(properties);
    return parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, { ...parent, isRemote: true });
  };
  const tracer: Tracer = {
    published: ({ exchange, routingKey, properties }) => {
      const attributes = {
        "messaging.system": "rabbitmq",
        "messaging.operation.name": "publish",
        "messaging.destination.name": exchange,
        "messaging.rabbitmq.destination.routing_key": routingKey,
      };
      // The default exchange has no name, and the key is a queue's.
      const options = { kind: SpanKind.SERVER, attributes };
      const span = spans.startSpan(`publish ${exchange || routingKey}`, options, within(properties));
      return (outcome) => {
        if (outcome !== "stored") span.setStatus({ code: SpanStatusCode.ERROR, message: outcome });
        span.end();
      };
    },
    delivered: (queue, { exchange, routingKey, properties, time, redelivered }) => {
      const attributes = {
        "messaging.system": "rabbitmq",
        "messaging.operation.name": "deliver",
        "messaging.destination.name": queue,
        "messaging.rabbitmq.destination.routing_key": routingKey,
        "amqp.exchange": exchange,
        "amqp.redelivered": redelivered,
      };
      // The clock of NATS may be ahead.
      const options = { kind: SpanKind.SERVER, attributes, startTime: Math.min(time, Date.now()) };
      spans.startSpan(`deliver ${queue}`, options, within(properties)).end();
    },
  };
  return { tracer, stop: () => provider.shutdown() };
}

/**
 * The names of the trace context among the headers (AMQP 0-9-1) or application properties (1.0), each after its length
 * byte. Azure's SDKs use their own.
 */
const CONTEXT_HEADER_NAMES = ["\x0btraceparent", "\x0dDiagnostic-Id"].map((name) => Buffer.from(name, "latin1"));
/** Octets of the value, its type and length included. */
const CONTEXT_VALUE_BYTES = 60;

/** The trace context of a message (W3C Trace Context 3.2), if it has one. Both protocols encode it as plain text. */
export function readContext(
  properties: Uint8Array,
): { readonly traceId: string; readonly spanId: string; readonly traceFlags: number } | undefined {
  const octets = Buffer.from(properties.buffer, properties.byteOffset, properties.byteLength);
  for (const name of CONTEXT_HEADER_NAMES) {
    const at = octets.indexOf(name) + name.length;
    if (at < name.length) continue;
    const value = octets.toString("latin1", at, at + CONTEXT_VALUE_BYTES);
    const [, traceId = "", spanId = "", flags = ""] =
      /00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})/.exec(value) ?? [];
    if (traceId !== "") return { traceId, spanId, traceFlags: Number.parseInt(flags, 16) };
  }
  return undefined;
}
