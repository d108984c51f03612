/**
 * The program that `node:cluster` runs for each of `--workers`. The parent (workers.ts) sends the configuration and the
 * stop request, and handles signals, since Ctrl-C reaches the whole group. node:cluster ends a worker at once if its
 * parent is killed. Exit codes are those of main.ts.
 */
import process from "node:process";
import type { Detail } from "@amqp/admin";
import { BootError } from "@amqp/util";
import { createLog, type Logger } from "../telemetry/log.ts";
import { bootWithHistory, type Gateway } from "./boot.ts";
import { tuneHeap } from "./heap.ts";
import type { FromWorker, ToWorker } from "./workers.ts";

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => {});

const stopping = new AbortController();
let gateway: Gateway | undefined;
const serve = new Promise<Extract<ToWorker, { readonly kind: "serve" }>>((resolve) => {
  process.on("message", (message: ToWorker) => {
    if (message.kind === "serve") resolve(message);
    else if (message.kind === "reload") void gateway?.reload();
    else if (message.kind === "report") void answer(message.id, message.detail);
    else stopping.abort();
  });
});
await say({ kind: "ready" });
const { config, name, history } = await serve;
const log = createLog(config.logLevel).child({ worker: name });
process.exit(await run(log));

async function run(log: Logger): Promise<number> {
  const asked = new Promise<number>((resolve) => {
    stopping.signal.addEventListener("abort", () => resolve(0));
    for (const event of ["uncaughtException", "unhandledRejection"] as const) {
      process.on(event, (error: unknown) => {
        log.fatal({ err: error }, "internal error: stopping");
        resolve(1);
      });
    }
  });
  try {
    tuneHeap();
    gateway = await bootWithHistory({ ...config, workers: 1, siblings: config.workers - 1 }, log, stopping.signal, {
      inherited: history,
      changed: (next) => void say({ kind: "history", history: next }),
    });
  } catch (error) {
    if (stopping.signal.aborted) return 0;
    if (!(error instanceof BootError)) log.fatal({ err: error }, "internal error: the gateway cannot start");
    await say({ kind: "refused", text: error instanceof Error ? error.message : String(error) });
    return 1;
  }
  log.info({ pid: process.pid }, `worker ${name} serves`);
  await say({ kind: "serving", inForce: { hasUsers: gateway.hasUsers, profile: gateway.profile } });
  const lost = gateway.lost.then((error) => {
    log.fatal(`this worker stopped serving: ${error.message}`);
    return 1;
  });
  const code = await Promise.race([asked, lost]);
  await gateway.stop();
  return code;
}

/** The parent requests reports only after the worker serves. */
async function answer(id: number, detail: Detail): Promise<void> {
  const [report] = (await gateway?.reporting.reports(detail))?.reports ?? [];
  // Without a report while its broker reopens, so that the parent does not wait for one.
  await say({ kind: "report", id, report });
}

/** Resolves when the message has been sent, so that an exit cannot overtake it. */
function say(message: FromWorker): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(message, undefined, undefined, () => resolve());
  });
}
