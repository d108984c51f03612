// The health checks of rabbitmqctl and rabbitmq-diagnostics, answered from the gateway's /readyz. Other commands are refused.
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";

const EX_USAGE = 64;
const EX_UNAVAILABLE = 69;
const RETRY_DELAY_MS = 250;
const WAITING = ["await_startup", "wait"];
const COMMANDS = [
  ...["ping", "status", "cluster_status", "node_health_check", "is_running", "check_running", "check_virtual_hosts"],
  ...["check_alarms", "check_local_alarms", "check_port_connectivity", "check_port_listener", ...WAITING],
];

function fail(code, text) {
  console.error(text);
  process.exit(code);
}

function readArguments() {
  const options = {
    quiet: { type: "boolean", short: "q" },
    silent: { type: "boolean", short: "s" },
    timeout: { type: "string", short: "t", default: "60" },
    // A container has one gateway, whichever node or process is named.
    node: { type: "string", short: "n" },
    pid: { type: "string", short: "P" },
  };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return fail(EX_USAGE, error.message);
  }
}

const { values, positionals } = readArguments();
const [command, port] = positionals;
if (!COMMANDS.includes(command))
  fail(EX_USAGE, `only health checks are supported (${COMMANDS.join(", ")}): for other tasks see amqp-gateway --help`);
if (!/^\d{1,6}$/.test(values.timeout)) fail(EX_USAGE, "--timeout needs a number of seconds");
const signal = AbortSignal.timeout(values.timeout * 1000);

async function check() {
  const response = await fetch(`http://127.0.0.1:${process.env.AMQP_OPS_PORT}/readyz`, { signal });
  const text = await response.text();
  if (!response.ok) throw new Error(text.trim());
  if (command !== "check_port_listener") return;
  const socket = connect({ host: "127.0.0.1", port: Number(port), signal });
  await once(socket, "connect");
  socket.destroy();
}

for (;;) {
  try {
    await check();
    break;
  } catch (error) {
    if (signal.aborted || !WAITING.includes(command))
      fail(EX_UNAVAILABLE, `not ready: ${(error.cause ?? error).message}`);
    await sleep(RETRY_DELAY_MS);
  }
}
if (!values.silent) console.log(command === "ping" ? "Ping succeeded" : "ready");
