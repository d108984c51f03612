// Preloaded into a gateway (`--import`): its periodic tasks run many times a second, and it reports what it holds on a
// signal.
import { readdirSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";
import process from "node:process";
import promises from "node:timers/promises";
import { getCallSites } from "node:util";
import { queryObjects } from "node:v8";
import { Lifetime } from "@amqp/util";

const PERIOD_MS = 40;
const MIN_SHORTENED_MS = 200;
/** The files whose tasks repeat by timeouts. Every interval is a periodic task. */
const LOOPS = process.env.AGING_LOOPS.split(",");
const rounds = {};

function shorten(owner, name, isInterval, delayAt) {
  const original = owner[name];
  owner[name] = (...args) => {
    if (!isInterval && !(args[delayAt] >= MIN_SHORTENED_MS)) return original(...args);
    const caller = getCallSites(3)
      .slice(1)
      .find(({ scriptName }) => !scriptName.endsWith("/clock.ts"))?.scriptName;
    const file = /^(?!.*node_modules).*\/src\/(.*)\.ts$/.exec(caller)?.[1];
    if (file === undefined || file === "wait" || !(isInterval || LOOPS.some((loop) => `/${file}`.endsWith(`/${loop}`))))
      return original(...args);
    const count = () => (rounds[file] = (rounds[file] ?? 0) + 1);
    args[delayAt] = PERIOD_MS;
    if (delayAt === 0) return original(...args).finally(count);
    const [task, ...rest] = args;
    return original((...given) => count() && task(...given), ...rest);
  };
}

shorten(globalThis, "setInterval", true, 1);
shorten(globalThis, "setTimeout", false, 1);
shorten(promises, "setTimeout", false, 0);
syncBuiltinESMExports();

const { every } = Lifetime.prototype;
const registered = new Set();
Lifetime.prototype.every = function (_, task) {
  const entry = { lifetime: this, file: /\/src\/(.*)\.ts$/.exec(getCallSites(2)[1].scriptName)[1] };
  for (const each of registered) if (each.lifetime.hasEnded) registered.delete(each);
  registered.add(entry);
  const stop = every.call(this, PERIOD_MS, async () => {
    rounds[entry.file] = (rounds[entry.file] ?? 0) + 1;
    await task();
  });
  return () => {
    registered.delete(entry);
    stop();
  };
};
const running = () => [...registered].flatMap(({ lifetime, file }) => (lifetime.hasEnded ? [] : file));

// A sweep is due when the wall clock has moved.
const { now } = Date;
Date.now = () => now() + Math.floor(Math.random() * 86_400_000);

const dialled = new Set();
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  dialled.add(this.once("close", () => dialled.delete(this)));
  return connect.apply(this, args);
};

/** Drops the connections to NATS. */
process.on("SIGURG", () => {
  for (const socket of dialled) socket.destroy();
});

process.on("SIGWINCH", () =>
  process.stdout.write(`${JSON.stringify({ msg: "rounds", rounds, running: running() })}\n`),
);

/** Every listener is a function. */
process.on("SIGUSR2", () => {
  const [functions, pending] = [Function, Promise].map((kind) => queryObjects(kind, { format: "count" }));
  const { heapUsed, external } = process.memoryUsage();
  const held = {
    functions,
    promises: pending,
    bytes: heapUsed + external,
    descriptors: readdirSync("/proc/self/fd").length,
  };
  process.stdout.write(`${JSON.stringify({ msg: "held", held })}\n`);
});
