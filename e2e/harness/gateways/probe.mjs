// Preloaded into a gateway (`--import`), to do on a signal what a test cannot do from outside.
import { Socket } from "node:net";
import process from "node:process";

/** Logs the live heap. Needs `--expose-gc`. */
process.on("SIGUSR2", () => {
  // The second collection waits until the buffers that the first one found are freed.
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, external, rss } = process.memoryUsage();
  process.stdout.write(`${JSON.stringify({ msg: "live heap", heapUsed, external, rss })}\n`);
});

/**
 * Blocks the event loop for longer than a lease, between receiving the next delivery of "stall" and writing it to the
 * client.
 */
process.on("SIGURG", () => {
  const { push } = Socket.prototype;
  Socket.prototype.push = function (chunk) {
    if (chunk?.includes("$JS.ACK.AMQP.") && chunk.includes("stall")) {
      Socket.prototype.push = push;
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_000));
    }
    return push.call(this, chunk);
  };
  process.stdout.write("armed\n");
});
