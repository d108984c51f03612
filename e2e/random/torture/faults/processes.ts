// The processes of a torture run: some gateways on one NATS server, and what may be done to them.
import { setTimeout as sleep } from "node:timers/promises";
import { BIN, type Gateway, startGateway } from "../../../harness/gateways/gateway.ts";
import { managementUrl } from "../../../harness/gateways/http.ts";
import { type Fault, now } from "../../../harness/laws/history.ts";
import type { NatsProcesses } from "./nats.ts";

const LAPSED = "the gateway's lease lapsed";
/** Until then it may lapse again, and say no more of it. */
const REGAINED = "this gateway has a lease again";
/** Of the logs, where a gateway does not come to serve. */
const LAST_LINES = 60;

/** Gateways by number, on one NATS server. */
export class Processes {
  readonly #nats: NatsProcesses;
  readonly #gateways: (Gateway | undefined)[] = [];
  readonly #faults: Fault[];
  readonly #env: Readonly<Record<string, string>>;
  readonly #program: string;
  readonly #logs: { readonly gateway: number; readonly at: number; readonly text: string }[] = [];
  readonly #read: WeakMap<Gateway, number> = new WeakMap<Gateway, number>();

  private constructor(
    natsServer: NatsProcesses,
    faults: Fault[],
    env: Readonly<Record<string, string>>,
    program: string,
  ) {
    this.#program = program;
    this.#nats = natsServer;
    this.#faults = faults;
    this.#env = { ...natsServer.env, ...env };
  }

  /** `env`: added to the gateways' environment. NATS is stopped with them. */
  static async start(
    count: number,
    natsServer: NatsProcesses,
    faults: Fault[],
    env: Readonly<Record<string, string>> = {},
    program: string = BIN,
  ): Promise<Processes> {
    const processes = new Processes(natsServer, faults, env, program);
    for (let gateway = 0; gateway < count; gateway++) await processes.#start(gateway);
    return processes;
  }

  get live(): number {
    return this.#gateways.filter((each) => each !== undefined).length;
  }

  get running(): readonly Gateway[] {
    return this.#gateways.filter((each) => each !== undefined);
  }

  /** The `target` of that gateway's faults. */
  numberOf(gateway: Gateway): number {
    return this.#gateways.indexOf(gateway);
  }

  get pids(): readonly number[] {
    return this.#gateways.flatMap((each) => (each === undefined ? [] : [each.pid]));
  }

  /** Undefined while it does not run. */
  portOf(gateway: number): number | undefined {
    return this.#gateways[gateway]?.port;
  }

  /** The URL of its management API, which must be enabled. */
  apiOf(number: number): string | undefined {
    const gateway = this.#gateways[number];
    return gateway && `${managementUrl(gateway)}/api`;
  }

  /** SIGKILL, and started again after a while. */
  async kill(number: number, away: number): Promise<void> {
    const fault = this.#begin("gateway-kill", number);
    const gateway = this.#take(number);
    await gateway?.kill("SIGKILL");
    await gateway?.stop();
    await sleep(away);
    await this.#start(number);
    fault.until = now();
  }

  /** SIGTERM, and started again when it has ended. */
  async restart(number: number): Promise<void> {
    const fault = this.#begin("gateway-restart", number);
    const gateway = this.#take(number);
    const begun = now();
    await gateway?.stop();
    if (now() - begun > 14_000) throw new Error(`gateway ${number} does not stop`);
    await this.#start(number);
    fault.until = now();
  }

  /** SIGSTOP, and SIGCONT after a while. */
  async freeze(number: number, away: number): Promise<void> {
    const gateway = this.#gateways[number];
    if (gateway === undefined) return;
    const fault = this.#begin("gateway-stop", number);
    process.kill(gateway.pid, "SIGSTOP");
    await sleep(away);
    process.kill(gateway.pid, "SIGCONT");
    fault.until = now();
  }

  /** SIGKILL for NATS, or for one of its servers, and started again after a while. */
  async strikeNats(away: number, draw: number): Promise<void> {
    if (this.#nats.dataDir !== undefined) return await this.#cutPower(draw);
    const fault = this.#begin(this.#nats.faultKind, -1);
    await this.#nats.strike(away, draw);
    fault.until = now();
  }

  async #cutPower(draw: number): Promise<void> {
    const faults = [this.#begin("nats-kill", -1), this.#begin("gateway-kill", 0)];
    await this.#take(0)?.crash();
    await this.#nats.strike(0, draw);
    await this.#start(0);
    for (const fault of faults) fault.until = now();
  }

  /** Kills nats-server, and all gateways too if `killsGateways`. Starts them again after `whileDead`. */
  async outage(killsGateways: boolean, whileDead: () => Promise<void>): Promise<void> {
    const numbers = killsGateways ? [...this.#gateways.keys()] : [];
    const faults = [this.#begin(this.#nats.faultKind, -1), ...numbers.map((each) => this.#begin("gateway-kill", each))];
    await Promise.all([
      ...numbers.map((each) => this.#take(each)?.kill("SIGKILL")),
      this.#nats.strike(0, 0, whileDead),
    ]);
    await Promise.all(numbers.map((each) => this.#start(each)));
    for (const fault of faults) fault.until = now();
  }

  /** What every gateway has logged so far, in the order in which it was logged. */
  logs(): readonly { readonly gateway: number; readonly at: number; readonly text: string }[] {
    this.#gateways.forEach((gateway, number) => {
      if (gateway !== undefined) this.#readLog(number, gateway);
    });
    return [...this.#logs].sort((a, b) => a.at - b.at);
  }

  async stop(): Promise<void> {
    this.logs();
    await Promise.all(this.#gateways.map((gateway) => gateway?.stop()));
    await this.#nats.stop();
  }

  #begin(kind: Fault["kind"], target: number): Fault {
    const fault: Fault = { kind, target, from: now(), until: Number.POSITIVE_INFINITY };
    this.#faults.push(fault);
    return fault;
  }

  #take(number: number): Gateway | undefined {
    const gateway = this.#gateways[number];
    this.#gateways[number] = undefined;
    if (gateway !== undefined)
      void gateway.exited.then(() => {
        this.#readLog(number, gateway);
        this.#endLapse(number, now());
      });
    return gateway;
  }

  #endLapse(number: number, at: number): void {
    for (const fault of this.#faults)
      if (fault.kind === "lease-lapsed" && fault.target === number && fault.until > at) fault.until = at;
  }

  async #start(number: number): Promise<void> {
    const env = {
      LOG_LEVEL: process.env.LOG_LEVEL === "debug" ? "debug" : "info",
      ...this.#env,
      NATS_URL: this.#nats.dataDir === undefined ? this.#nats.urls : undefined,
    };
    for (let tries = 1; ; tries++) {
      try {
        this.#gateways[number] = await startGateway({
          env,
          ...(this.#nats.dataDir !== undefined && { dataDir: this.#nats.dataDir }),
          program: [process.execPath, this.#program],
          timeout: 40_000,
        });
        return;
      } catch (error) {
        // NATS may be away just then: a boot that fails closed is right (HIP §5), and an orchestrator tries again.
        if (tries === 5) {
          // Why it did not may stand in another's log.
          for (const { gateway, text } of this.logs().slice(-LAST_LINES)) console.error(`gateway ${gateway}: ${text}`);
          throw error;
        }
        await sleep(500);
      }
    }
  }

  #readLog(number: number, gateway: Gateway): void {
    const from = this.#read.get(gateway) ?? 0;
    this.#read.set(gateway, gateway.lines.length);
    for (const line of gateway.lines.slice(from)) {
      const at = typeof line.time === "number" ? line.time : Number.NaN;
      this.#logs.push({ gateway: number, at, text: JSON.stringify(line) });
      if (line.msg.startsWith(LAPSED)) {
        this.#faults.push({ kind: "lease-lapsed", target: number, from: at, until: Number.POSITIVE_INFINITY });
      } else if (line.msg.startsWith(REGAINED)) this.#endLapse(number, at);
    }
  }
}
