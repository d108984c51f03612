/**
 * Each package as it would be published, installed alone outside the repository, with dependencies that are resolved
 * anew.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { startNats } from "@amqp/harness/nats/server.ts";
import { endProcess, own } from "@amqp/harness/owned.ts";
import { until } from "@amqp/harness/patience.ts";
import { expect, onTestFinished, test } from "vitest";
import { root } from "../child.mjs";
import { Packed } from "../packed.ts";
import { LAYERS, packageFolders } from "../workspace.mjs";

const OLD_COMPILER = join(dirname(createRequire(root).resolve("typescript-5.9/package.json")), "bin", "tsc");
const AMQPLIB = pathToFileURL(createRequire(new URL("e2e/", root)).resolve("amqplib"));
const FOLDERS = new Map(packageFolders().map((url) => [basename(fileURLToPath(url)), fileURLToPath(url)]));
const NAMES = [...FOLDERS.keys()];
const MANAGERS = ["npm", "pnpm"] as const;
/** By default, the NATS client gives up after ten attempts in about 21 seconds. */
const OUTAGE_MS = 25_000;

/** The further packages that a README tells its reader to install. */
const ALSO: Record<string, string[]> = {
  gateway: ["amqplib"],
  jetstream: ["@nats-io/transport-node"],
  topology: ["@nats-io/transport-node"],
  translator: ["fast-check"],
};
const PROTOCOL_HEADERS: Record<string, string> = { codec: "AMQP\0\0\x09\x01", codec10: "AMQP\0\x01\0\0" };

function install(name: string, manager: "npm" | "pnpm", also = ALSO[name] ?? []): Packed {
  const packed = new Packed(FOLDERS.get(name) ?? "", { manager, also });
  onTestFinished(() => packed.remove());
  return packed;
}

/** Starts an example that listens, on a free port. */
async function serve({ folder: cwd }: Packed, code: string) {
  const reportPort = `(await import("node:diagnostics_channel")).subscribe("tracing:net.server.listen:asyncEnd", ({ server }) => console.log("port=" + server.address().port));`;
  const args = ["--input-type=module", "--eval", reportPort + code.replace(/(?<=listen\(.*)567\d/, "0")];
  const child = spawn(process.execPath, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
  own(child);
  onTestFinished(async () => void (await endProcess(child, "SIGKILL")));
  let printed = "";
  child.stdout.on("data", (chunk) => {
    printed += chunk;
  });
  await until(() => printed.includes("port="));
  return { child, port: Number(/port=(\d+)/.exec(printed)?.[1]), printed: () => printed };
}

test.for(NAMES.flatMap((name) => MANAGERS.map((manager) => [name, manager] as const)))(
  "%s, installed by %s, has types and loads, and its README's examples work",
  async ([name, manager]) => {
    const packed = install(name, manager);
    packed.checkTypes();
    packed.checkTypes(OLD_COMPILER);
    expect(packed.run(`console.log(Object.keys(await import("@amqp/${name}")).length > 0);`)).toBe("true\n");
    // The broker's example has a test of its own.
    if (LAYERS.includes(name) || name === "broker") return;
    const examples = packed.compileExamples();
    expect(examples).not.toEqual([]);
    const nats = await startNats();
    for (const { code, printed } of examples) {
      if (!code.includes("listen(5673")) {
        const output = packed.run(code.replace("4222", `${nats.port}`));
        if (printed !== undefined) expect(output).toBe(printed);
        continue;
      }
      // Any server can stand behind the proxy.
      const proxy = await serve(packed, code.replace("5672", `${nats.port}`));
      const client = connect(proxy.port, "127.0.0.1").on("error", () => undefined);
      client.write(PROTOCOL_HEADERS[name] ?? "");
      expect(String(await once(client, "data"))).toContain("INFO");
      if (code.includes("console.log")) await expect.poll(proxy.printed).toMatch(/client.* protocol-header/);
      client.destroy();
    }
    await nats.stop();
  },
);

const INSTALLATIONS = MANAGERS.flatMap((manager) => ["3.4.0", "latest"].map((version) => [manager, version] as const));

test.for(INSTALLATIONS)(
  "the broker's example, installed by %s with the NATS client %s, survives an outage",
  async ([manager, version]) => {
    const packed = install("broker", manager, [`@nats-io/transport-node@${version}`]);
    const nats = await startNats();
    const [example, ...others] = packed.compileExamples();
    expect(others).toEqual([]);
    const { child, port } = await serve(packed, example?.code.replace("4222", `${nats.port}`) ?? "");
    const onChannel = (code: string): string =>
      packed.run(`const connection = await (await import("${AMQPLIB}")).connect("amqp://127.0.0.1:${port}");
        const channel = await connection.createConfirmChannel(); ${code}; await connection.close();`);
    onChannel(
      'await channel.assertQueue("a.b"); channel.sendToQueue("a.b", Buffer.from("kept")); await channel.waitForConfirms()',
    );
    await nats.restart(manager === "npm" && version === "latest" ? OUTAGE_MS : 0);
    await expect
      .poll(() => onChannel('console.log(String((await channel.get("a.b")).content))'), { interval: 1_000 })
      .toBe("kept\n");
    await endProcess(child, "SIGTERM");
    expect(child.exitCode).toBe(0);

    const printed = packed.compileAndRun(`
      import { type OpenOptions, openBroker } from "@amqp/broker";
      import { sharedBy } from "@amqp/jetstream/internal";
      import { connect, type NatsConnection } from "@nats-io/transport-node";
      const client = await connect({ servers: "${nats.url}" });
      const log = { debug() {}, info() {}, warn: (_: object, text: string) => console.log(text), error() {} };
      const options: OpenOptions = { publishing: client, delivering: client, log, profile: "rabbitmq" };
      await (await openBroker(options)).close();
      console.log(sharedBy(options.publishing).wire.constructor.name);
      const same: NatsConnection = options.publishing;
      await same.close();`);
    expect(printed).toMatch(/would give up.*maxReconnectAttempts: -1.*RawWire/s);
    await nats.stop();
  },
);
