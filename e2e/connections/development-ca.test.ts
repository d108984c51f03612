// Certificates for development: one environment variable, and clients that insist on TLS run unchanged.
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";
import { missing } from "../harness/script.ts";
import { connectionString, entityFile } from "../harness/servicebus/namespace.ts";

afterAll(releaseAll);

const PYTHON = "/usr/bin/python3";
const packages = fileURLToPath(new URL("../clients/servicebus/python/.packages", import.meta.url));
process.env.PYTHONPATH = [packages, process.env.PYTHONPATH].filter((path) => path !== undefined).join(":");
const reason = missing("azure-servicebus", [PYTHON, "-c", "import azure.servicebus"]);

const dataDir = temporaryFolder("amqp-development");
const ca = join(dataDir, "tls", "ca.pem");
let gateway: BootedGateway;

const start = (names = "1"): Promise<BootedGateway> =>
  bootGateway({
    dataDir,
    env: {
      AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "from-file" }]),
      ...{ AMQP_TLS_DEVELOPMENT: names, AMQP_TLS_PORT: "0" },
    },
  });

beforeAll(async () => {
  gateway = await start();
});

/** What a program prints, with more in its environment. */
function run(program: string, args: readonly string[], env: Readonly<Record<string, string>>): Promise<string> {
  const options = { env: { ...process.env, ...env, PYTHONDONTWRITEBYTECODE: "1" }, timeout: PATIENCE };
  return new Promise((resolve) => {
    execFile(program, args, options, (_, output, errors) => resolve(output + errors));
  });
}

const local = (port: number): string => connectionString(port).replace("127.0.0.1", "localhost");

it("let the JavaScript client of before in, for administration and messages", async () => {
  const script = `
    import { ServiceBusAdministrationClient, ServiceBusClient } from "service-bus-7.9";
    const connection = process.env.SERVICEBUS.replace(";UseDevelopmentEmulator=true", "");
    await new ServiceBusAdministrationClient(connection).createQueue("made");
    const client = new ServiceBusClient(connection);
    await client.createSender("made").sendMessages({ body: "over TLS" });
    console.log((await client.createReceiver("made").receiveMessages(1))[0].body);
    await client.close();`;
  const cwd = fileURLToPath(new URL("..", import.meta.url));
  const args = ["--input-type=module", "--eval", script];
  const env = { SERVICEBUS: local(gateway.port), NODE_EXTRA_CA_CERTS: ca };
  const output = await new Promise((resolve) => {
    const options = { cwd, env: { ...process.env, ...env }, timeout: PATIENCE };
    execFile(process.execPath, args, options, (_, out, errors) => resolve(out + errors));
  });
  expect(output).toBe("over TLS\n");
});

it("let Python's client administer", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const script = fileURLToPath(new URL("../clients/servicebus/python/administration.py", import.meta.url));
  const output = await run(PYTHON, [script], { SERVICEBUS: local(gateway.port), REQUESTS_CA_BUNDLE: ca });
  const checks = output.trim().split("\n");
  expect(checks.filter((line) => !line.includes('"ok": true'))).toEqual([]);
  expect(checks.length).toBe(13);
});

it("stay the same after a restart, but for a name that is new", async () => {
  const before = { ca: readFileSync(ca, "utf8"), server: readFileSync(join(dataDir, "tls", "server.pem"), "utf8") };
  await gateway.stop();
  gateway = await start();
  expect(readFileSync(join(dataDir, "tls", "server.pem"), "utf8")).toBe(before.server);
  await gateway.stop();
  gateway = await start("broker.test");
  expect(readFileSync(ca, "utf8")).toBe(before.ca);
  const certificate = new X509Certificate(readFileSync(join(dataDir, "tls", "server.pem")));
  expect([certificate.checkHost("broker.test"), certificate.checkIP("::1")]).toEqual(["broker.test", "::1"]);
  expect(certificate.verify(new X509Certificate(before.ca).publicKey)).toBe(true);
});

it("are not created beside a configured certificate, or without the setting", async () => {
  const env = { AMQP_TLS_DEVELOPMENT: "1", AMQP_TLS_CERT: "x", AMQP_TLS_KEY: "y" };
  expect(await refusalToBoot({ env })).toContain("set one of the two");
  const { dataDir: other } = await bootGateway();
  expect(existsSync(join(other, "tls"))).toBe(false);
});

it("names the CA in a UTF8String, because a host's name may have an underscore", () => {
  for (const file of [ca, join(dataDir, "tls", "server.pem")]) {
    const { raw } = new X509Certificate(readFileSync(file));
    // The tag and the length precede the text.
    expect(raw[raw.indexOf("amqp-gateway development CA") - 2]).toBe(0x0c);
  }
});
