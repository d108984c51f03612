// Calls with clients in other languages, and across the crash of the gateway that runs the shovels.
import { execFile } from "node:child_process";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";
import { missing } from "../harness/script.ts";
import { caller, define, doubler, fromNats, toNats } from "./call-fixtures.ts";

const run = promisify(execFile);
const CLIENTS = join(import.meta.dirname, "../clients");
const SPRING_JARS = join(import.meta.dirname, "../../examples/spring/amqp091/.packages");
const PYTHON = "/usr/bin/python3";

afterAll(releaseAll);

describe("a client calls a NATS service, which calls a worker", () => {
  let gateway: BootedGateway;
  let nats: NatsConnection;

  beforeAll(async () => {
    gateway = await bootGateway({ args: ["--profile=rabbitmq", "--management-port=0"] });
    const http = new Http(managementUrl(gateway));
    await define(http, "service", toNats("to-service", "service"));
    await define(http, "worker", fromNats("worker", "rpc", { "call-timeout": PATIENCE / 1000 }));
    nats = await connect({ servers: gateway.natsUrl });
    const serve = async (): Promise<void> => {
      for await (const request of nats.subscribe("service")) {
        const options = { timeout: PATIENCE, ...(request.headers && { headers: request.headers }) };
        const answer = await nats.request("worker", request.data, options);
        request.respond(`service(${answer.string()})`, answer.headers && { headers: answer.headers });
      }
    };
    void serve();
    await nats.flush();
  });
  afterAll(() => nats.close());

  it.skipIf(missing("pika", [PYTHON, "-c", "import pika"]))("with pika", async () => {
    const { stdout } = await run(PYTHON, [join(CLIENTS, "amqp091/python/nats_calls.py"), `${gateway.url}/%2F`]);
    expect(stdout).toBe("first service(worker(hello))\n");
  });

  it.skipIf(missing("Spring AMQP", ["test", "-d", SPRING_JARS]))("with Spring AMQP", async () => {
    const classes = temporaryFolder("amqp-spring");
    const path = ["-cp", `${SPRING_JARS}/*${delimiter}${classes}`];
    await run("javac", [
      "-J-XX:TieredStopAtLevel=1",
      ...path,
      "-d",
      classes,
      join(CLIENTS, "frameworks/java/NatsCalls.java"),
    ]);
    const { stdout } = await run("java", ["-XX:TieredStopAtLevel=1", `-Dport=${gateway.port}`, ...path, "NatsCalls"]);
    expect(stdout).toContain("answer service(worker(hello))\n");
  });
});

it("on three servers, the next gateway answers the AMQP requests that a crashed one held, and serves NATS callers and events", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const env = { AMQP_PROFILE: "rabbitmq", NATS_URL: cluster.urls };
  const leader = await startGateway({ env });
  const other = await bootGateway({ env, args: ["--management-port=0"] });
  onTestFinished(() => other.stop());
  const http = new Http(managementUrl(other));
  await define(http, "service", toNats("to-service", "service", { "call-timeout": PATIENCE / 1000 }));
  await define(http, "worker", fromNats("worker", "rpc"));
  const channel = await channelOf(await login(other.port, { user: "guest", password: "guest" }));
  await doubler(channel, "rpc");
  await define(http, "events-out", toNats("events-out", "events.out", { "nats-mode": "events" }));
  await define(http, "events-in", fromNats("events.in", "events-in", { "nats-mode": "events" }));

  const nats = await connect({ servers: cluster.urls.split(",") });
  onTestFinished(() => nats.close());
  const seen = new Set<string>();
  nats.subscribe("service", {
    // Each request is answered only when it is repeated.
    callback: (_, request) =>
      void (seen.has(request.string()) ? request.respond(request.data) : seen.add(request.string())),
  });
  const double = () => nats.request("worker", "21").then((answer) => answer.string(), String);
  await expect.poll(double).toBe("42");
  const [call, bodies] = [await caller(channel), Array.from({ length: 50 }, (_, n) => `${n}`)];
  const answers = Promise.all(bodies.map((body) => call("to-service", body, { persistent: true })));
  await expect.poll(() => seen.size).toBe(bodies.length);
  const events = new Set<string>();
  nats.subscribe("events.out", { callback: (_, event) => void events.add(event.string()) });
  await nats.flush();
  for (const body of bodies) channel.sendToQueue("events-out", Buffer.from(body), { persistent: true });
  await leader.kill("SIGKILL");
  await expect.poll(() => [...events]).toEqual(bodies);
  const isEventPassed = async (): Promise<boolean> => {
    nats.publish("events.in", "event");
    return (await channel.get("events-in")) !== false;
  };
  await expect.poll(isEventPassed).toBe(true);
  expect((await answers).map(({ content }) => `${content}`)).toEqual(bodies);
  await expect.poll(double).toBe("42");
});
