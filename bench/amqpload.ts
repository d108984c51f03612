// The load generators: compiled once a run, started once a sample, their JSON line read. amqpload drives brokers, and
// natsload, which takes the same options, nats-server alone.
import { spawn } from "node:child_process";
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { compile } from "../e2e/harness/compile.ts";
import { removeFolder } from "../e2e/harness/owned.ts";
import type { Target } from "./targets.ts";

const AMQPLOAD = fileURLToPath(new URL("amqpload.c", import.meta.url));
const NATSLOAD = fileURLToPath(new URL("natsload.c", import.meta.url));
/** Seconds. */
const LIMIT = 120;
/** That one run can watch. */
const MOST_PIDS = 8;

/** What one run of amqpload says. */
export interface Sample {
  readonly perSecond: number;
  /** CPU of the broker's processes per message, microseconds; 0 where none were named. */
  readonly micros: number;
  /** The same of each process, in the order of {@link Target.pids}. */
  readonly microsOf: readonly number[];
  /** Until a publish was confirmed, microseconds; undefined where none was. */
  readonly confirmP50: number | undefined;
  /** Until a message was delivered, microseconds. */
  readonly delivery?: { readonly p50: number; readonly p99: number } | undefined;
  /** Resident memory of the first process that came with the run, KiB. */
  readonly grownKib: number;
}

/** The compiled load generators. */
export class Amqpload {
  readonly #amqpload: string;
  readonly #natsload: string;

  private constructor() {
    this.#amqpload = compile(AMQPLOAD);
    this.#natsload = compile(NATSLOAD);
  }

  /** Compiles them; throws where there is no C compiler, saying so. */
  static build(): Amqpload {
    return new Amqpload();
  }

  /**
   * One sample; each call of a list before the last prepares it. `{other}` in a call is the port of another server of
   * the same cluster. `limit`: seconds after which each has failed.
   */
  async run(calls: string | readonly string[], target: Target, limit: number = LIMIT): Promise<Sample> {
    const program = target.name === "bus" ? this.#natsload : this.#amqpload;
    const { port, otherPort = port } = target;
    let line = "";
    for (const call of [calls].flat()) {
      const args = [...call.replace("{other}", `${otherPort}`).split(" "), "-p", `${port}`];
      line = await start(program, [...args, "-i", target.pids().slice(0, MOST_PIDS).join(","), "-L", `${limit}`]);
    }
    const said = JSON.parse(line) as Record<string, number> &
      Partial<Record<"confirm_us" | "deliver_us", Sample["delivery"]>>;
    const processes = Object.keys(said).filter((key) => /^pid\d$/.test(key));
    // Cast: the load generator reports each process under its own key.
    const parts = processes.map((key) => said[key] as unknown as { cpu: number; rss0_kb: number; rss_kb: number });
    return {
      perSecond: said.per_s ?? 0,
      micros: said.us_per_op ?? 0,
      microsOf: parts.map(({ cpu }) => (cpu * 1e6) / (said.n ?? 1)),
      confirmP50: said.confirm_us?.p50,
      delivery: said.deliver_us,
      grownKib: (parts[0]?.rss_kb ?? 0) - (parts[0]?.rss0_kb ?? 0),
    };
  }

  remove(): void {
    for (const program of [this.#amqpload, this.#natsload]) removeFolder(dirname(program));
  }
}

function start(program: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
    let out = "";
    let err = "";
    child.stdout.on("data", (chunk: Buffer) => {
      out += chunk.toString();
    });
    child.stderr.on("data", (chunk: Buffer) => {
      err += chunk.toString();
    });
    child.once("error", reject);
    child.once("close", (code) => {
      if (code === 0 && err === "") resolve(out.trim());
      else reject(new Error(`${basename(program)} ${args.join(" ")}: ${err.trim() || `exit ${code}`}`));
    });
  });
}
