/** Configures OpenTelemetry's trace SDK from the standard `OTEL_*` variables. Loaded only when tracing is on. */
import { diag } from "@opentelemetry/api";
import { getNumberFromEnv, getStringFromEnv, getStringListFromEnv } from "@opentelemetry/core";
import * as resources from "@opentelemetry/resources";
import * as sdk from "@opentelemetry/sdk-trace";

type Choices<T> = Readonly<Record<string, T>>;
type LoadExporter = () => Promise<sdk.SpanExporter | undefined>;

const PROTOCOLS: Choices<LoadExporter> = {
  "http/protobuf": async () => new (await import("@opentelemetry/exporter-trace-otlp-proto")).OTLPTraceExporter(),
  "http/json": async () => new (await import("@opentelemetry/exporter-trace-otlp-http")).OTLPTraceExporter(),
  grpc: async () => new (await import("@opentelemetry/exporter-trace-otlp-grpc")).OTLPTraceExporter(),
};

const EXPORTERS: Choices<LoadExporter> = {
  otlp: async () => {
    const specific = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL";
    const [load] = choose(getStringFromEnv(specific) ? specific : "OTEL_EXPORTER_OTLP_PROTOCOL", PROTOCOLS);
    return await load?.();
  },
  zipkin: async () => new (await import("@opentelemetry/exporter-zipkin")).ZipkinExporter(),
  console: async () => new sdk.ConsoleSpanExporter(),
  none: async () => undefined,
};

/** The process without its arguments, which can contain passwords. */
const processDetector: resources.ResourceDetector = {
  detect: () => {
    const { "process.command_args": _, ...attributes } = resources.processDetector.detect().attributes ?? {};
    return { attributes };
  },
};

const DETECTORS: Choices<resources.ResourceDetector[]> = {
  serviceinstance: [resources.serviceInstanceIdDetector],
  process: [processDetector],
  host: [resources.hostDetector],
  os: [resources.osDetector],
  env: [resources.envDetector],
  none: [],
};

/** `serviceName` takes precedence over `OTEL_RESOURCE_ATTRIBUTES`. */
export async function createProvider(serviceName: string | undefined): Promise<sdk.TracerProvider> {
  const exporters = await Promise.all(choose("OTEL_TRACES_EXPORTER", EXPORTERS).map((load) => load()));
  const detectors = choose("OTEL_NODE_RESOURCE_DETECTORS", {
    all: Object.values(DETECTORS).flat(),
    ...DETECTORS,
  }).flat();
  const [sampler] = choose("OTEL_TRACES_SAMPLER", samplers());
  const batching = numbers({
    maxQueueSize: "OTEL_BSP_MAX_QUEUE_SIZE",
    maxExportBatchSize: "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
    scheduledDelayMillis: "OTEL_BSP_SCHEDULE_DELAY",
    exportTimeoutMillis: "OTEL_BSP_EXPORT_TIMEOUT",
  });
  const limits = (prefix: string): sdk.SpanLimits =>
    numbers({
      attributeCountLimit: `${prefix}_COUNT_LIMIT`,
      attributeValueLengthLimit: `${prefix}_VALUE_LENGTH_LIMIT`,
    });
  return new sdk.TracerProvider({
    ...(sampler && { sampler }),
    resource: resources
      .defaultResource()
      .merge(resources.resourceFromAttributes({ "service.name": "amqp-gateway" }))
      .merge(resources.detectResources({ detectors }))
      .merge(resources.resourceFromAttributes(serviceName ? { "service.name": serviceName } : {})),
    spanLimits: { ...limits("OTEL_ATTRIBUTE"), ...limits("OTEL_SPAN_ATTRIBUTE") },
    spanProcessors: exporters.flatMap((exporter) =>
      exporter ? new sdk.BatchSpanProcessor({ exporter, ...batching }) : [],
    ),
  });
}

function samplers(): Choices<sdk.Sampler> {
  const roots = {
    always_on: new sdk.AlwaysOnSampler(),
    always_off: new sdk.AlwaysOffSampler(),
    traceidratio: new sdk.TraceIdRatioBasedSampler(numbers({ ratio: "OTEL_TRACES_SAMPLER_ARG" }).ratio ?? 1),
  };
  const parentBased = Object.entries(roots).map(([name, root]) => [
    `parentbased_${name}`,
    new sdk.ParentBasedSampler({ root }),
  ]);
  return { ...Object.fromEntries(parentBased), ...roots };
}

/** The choices that the variable lists. The first choice is the default. */
function choose<T>(variable: string, choices: Choices<T>): T[] {
  const names = getStringListFromEnv(variable) ?? [];
  for (const name of names)
    if (!Object.hasOwn(choices, name))
      diag.warn(`${variable} cannot be ${name}: use ${Object.keys(choices).join(", ")}`);
  const chosen = Object.entries(choices).filter(([name]) => names.includes(name));
  return chosen.length > 0 ? chosen.map(([, choice]) => choice) : Object.values(choices).slice(0, 1);
}

/** The options whose variables are set. */
function numbers(variables: Choices<string>): Record<string, number> {
  const options: Record<string, number> = {};
  for (const [option, variable] of Object.entries(variables)) {
    const value = getNumberFromEnv(variable);
    if (value === undefined) continue;
    if (value < 0) diag.warn(`${variable} cannot be negative`);
    else options[option] = value;
  }
  return options;
}
