// A broker with a bystander, on which a scenario measures its rows.
import { setTimeout as sleep } from "node:timers/promises";
import { type ChannelModel, connect } from "amqplib";
import { freePorts } from "../../e2e/harness/free-ports.ts";
import { type Gateway, type GatewayOptions, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { signal } from "../../e2e/harness/gateways/probed.ts";
import { LARGE_PAYLOADS, startNats } from "../../e2e/harness/nats/server.ts";
import { startReference } from "../backlog/brokers.ts";
import { Bystander, EXCHANGE } from "../backlog/bystander.ts";
import { cpuSeconds, residentKib } from "../processes.ts";

const PROBE: string = new URL("probe.mjs", import.meta.url).href;
const WAIT_TIMEOUT_MS = 240_000;
const POLL_INTERVAL_MS = 10;
/** A row includes the checkpoint that follows its work. */
const AFTERMATH_MS = 300;

export interface Measurement {
  readonly name: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly pauseMs: number;
  readonly pauseCpuMs: number;
  readonly bystanderMs: number;
  readonly growthMib: number;
}

export interface StageOptions {
  /** The gateway's program, or undefined for RabbitMQ. */
  readonly bin: string | undefined;
  readonly env: GatewayOptions["env"];
  measured(measurement: Measurement): void;
}

export async function waitUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`waited in vain for ${condition}`);
    await sleep(POLL_INTERVAL_MS);
  }
}

export class Stage {
  url: string = "";
  readonly #options: StageOptions;
  #gateway: Gateway | undefined;
  #bystander: Bystander | undefined;
  #pid = 0;
  #httpPorts: readonly number[] = [];

  constructor(options: StageOptions) {
    this.#options = options;
  }

  get port(): number {
    return Number(new URL(this.url).port);
  }

  async start(): Promise<void> {
    if (this.#options.bin === undefined) {
      const reference = await startReference();
      this.url = reference.url();
      this.#pid = reference.pids()[0] ?? 0;
    } else {
      const nats = await startNats(LARGE_PAYLOADS);
      this.#httpPorts = await freePorts(2);
      const [management, ops] = this.#httpPorts;
      this.#gateway = await this.addGateway(nats.url, ["--management-port", `${management}`, "--ops-port", `${ops}`]);
      this.url = this.#gateway.url;
      this.#pid = this.#gateway.pid;
    }
    const channel = await (await this.connect()).createConfirmChannel();
    await channel.assertQueue("healthy0");
    await channel.bindQueue("healthy0", EXCHANGE, "order.#");
    this.#bystander = new Bystander(channel, 1);
    await this.#bystander.start();
  }

  /** Only the first gateway is measured. */
  addGateway(natsUrl: string | undefined = this.#gateway?.natsUrl, args: readonly string[] = []): Promise<Gateway> {
    const { bin = "", env } = this.#options;
    const program = [process.execPath, "--import", PROBE, bin] as const;
    return startGateway({ program, args, env: { ...env, NATS_URL: natsUrl, LOG_LEVEL: "info" } });
  }

  async connect(url: string = this.url): Promise<ChannelModel> {
    return (await connect(url, { noDelay: true })).on("error", () => undefined);
  }

  /** Sends a request to the management API or, for other paths, to the operations port. */
  async http(method: string, path: string, body?: object): Promise<void> {
    const port = this.#httpPorts[path.startsWith("/api/") ? 0 : 1];
    const headers = { authorization: `Basic ${btoa("guest:guest")}`, "content-type": "application/json" };
    const request = { method, headers, body: body === undefined ? null : JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${port}${path}`, request);
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
  }

  async row<T>(name: string, work: () => Promise<T>): Promise<T> {
    await this.#takePause();
    this.#bystander?.takeLongest();
    const before = { atMs: performance.now(), cpu: cpuSeconds([this.#pid]), kib: residentKib(this.#pid) };
    const result = await work();
    const seconds = (performance.now() - before.atMs) / 1_000;
    await sleep(AFTERMATH_MS);
    this.#options.measured({
      name,
      seconds,
      cpuSeconds: cpuSeconds([this.#pid]) - before.cpu,
      bystanderMs: this.#bystander?.takeLongest() ?? 0,
      growthMib: (residentKib(this.#pid) - before.kib) / 1024,
      ...(await this.#takePause()),
    });
    return result;
  }

  async stop(): Promise<void> {
    this.#bystander?.stop();
    await this.#gateway?.crash();
  }

  async #takePause(): Promise<Pick<Measurement, "pauseMs" | "pauseCpuMs">> {
    const line = this.#gateway && (await signal(this.#gateway, "SIGUSR2", "longest pause"));
    return { pauseMs: Number(line?.pauseMs), pauseCpuMs: Number(line?.pauseCpuMs) };
  }
}
