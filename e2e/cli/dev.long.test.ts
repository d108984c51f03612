// `amqp-gateway dev`, used through the addresses of its banner.
import { readFileSync } from "node:fs";
import { ServiceBusClient } from "@azure/service-bus";
import { connect } from "amqplib";
import { expect, onTestFinished, test } from "vitest";
import { Program } from "../../apps/gateway/test/program.ts";
import { start } from "../harness/gateways/command.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";

const FREE_PORTS = ["--nats-port=0", "--ops-port=none", "--servicebus-admin-port=none"];

async function serve(...args: string[]): Promise<{ readonly text: string; stop(): Promise<number | null> }> {
  const program = new Program([...args, ...FREE_PORTS], {
    NATS_SERVER_BIN: process.env.NATS_SERVER_BIN,
    [args[0] === "dev" ? "AMQP_PORT" : "CLOUD_AMQP_PORT"]: "0",
  });
  const stop = (): Promise<number | null> => {
    // As when the terminal closes.
    program.signal("SIGHUP");
    return program.ended;
  };
  onTestFinished(async () => void (await stop()));
  await expect.poll(() => program.text).toMatch(/^ {2}Data |serving AMQP on/m);
  return { text: program.text, stop };
}

test("dev serves everything without a warning, and the data folder remembers the profile", async () => {
  const data = `--data-dir=${temporaryFolder("dev")}`;
  const dev = await serve("dev", data, "--management-port=0", "--servicebus-config", entityFile([{ Name: "jobs" }]));
  // Debian's nats-server has a known fault, of which the gateway warns.
  const banner = dev.text.replace(/^.*nats-server 2\.15\.[1-3] can (bring back|lose) .*\n/gm, "");
  expect(banner).toMatch(/^amqp-gateway \S+ is ready\. Ctrl-C stops it\.\n\n( {2}.*\n){7}\n?$/);
  const address = (start: string): string => dev.text.split(/\s/).find((word) => word.startsWith(start)) ?? "";
  expect(address("amqp://")).not.toMatch(/:5672$/);
  const connection = await connect(address("amqp://"));
  await (await connection.createChannel()).assertQueue("orders.created", { maxPriority: 3 });
  await connection.close();
  const ca = readFileSync(/CA certificate +(.*)/.exec(dev.text)?.[1] ?? "", "utf8");
  expect(await (await fetch(`${address("amqp://").replace("amqp", "http")}/ca.pem`)).text()).toBe(ca);
  for (const url of [address("amqps://"), address("amqp://").replace("amqp", "amqps")])
    await (await connect(url, { ca })).close();
  const client = new ServiceBusClient(address("Endpoint="));
  await client.createSender("jobs").sendMessages({ body: "job" });
  await client.close();
  expect(await (await fetch(address("http://"))).text()).toContain("<html");
  expect((await start(["queue", "list", data]).end).out).toMatch(/^name .*\norders\.created +0 .*x-max-priority=3/);
  expect(await dev.stop()).toBe(0);

  expect((await serve(data)).text).toContain("the RabbitMQ profile is on");
});

test("dev offers neither guest nor the emulator's key once there are passwords", async () => {
  const data = `--data-dir=${temporaryFolder("dev")}`;
  for (const flags of [["--user=admin:secret"], []]) {
    const dev = await serve("dev", data, "--management-port=0", ...flags);
    expect(dev.text).toMatch(/^ {2}Login +required/m);
    expect(dev.text).not.toMatch(/guest:guest|SAS_KEY_VALUE/);
    await dev.stop();
  }
});

test("--profile hip makes the folder forget the profile", async () => {
  const data = `--data-dir=${temporaryFolder("dev")}`;
  const config = async (): Promise<string> => (await start(["config", data]).end).out;
  await (await serve(data, "--profile=rabbitmq")).stop();
  expect(await config()).toMatch(/^profile = "rabbitmq" +# the data in /m);
  await (await serve(data, "--profile=hip")).stop();
  expect(await config()).toMatch(/^profile = "hip" +# default$/m);
});

test("config shows the ports in force, and refuses a Config.json that a start refuses", async () => {
  const { out } = await start(["config", "--servicebus"], { EMULATOR_HTTP_PORT: "5400", AMQP_PORT: "5680" }).end;
  expect(out).toMatch(/^servicebus-admin-port = 5400 +# EMULATOR_HTTP_PORT$/m);
  expect(out).toMatch(/^port = 5672 +# default$/m);
  const refused = await start(["config", "--servicebus-config", import.meta.filename]).end;
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("correct the file") });
});
