// Dynamic shovels on two gateways with users. A third gateway, with TLS, is the other broker.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EXACT_PROPERTIES, nextExact, publishExact } from "../clients/rabbitmq/exact-message.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

const GUEST = { user: "guest", password: "guest" };
const SECRET = "far-secret";

describe.skipIf(missingOpenssl() !== undefined)("shovels", () => {
  let leader: Gateway;
  let other: BootedGateway;
  let far: BootedGateway;
  let http: Http;
  let farUri: string;
  let ca: string;

  beforeAll(async () => {
    const authority = new Authority();
    const { cert, key } = authority.issue("gateway");
    ca = authority.ca;
    const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" };
    far = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", AMQP_USER: `far:${SECRET}`, ...tls } });
    farUri = `amqp://far:${SECRET}@127.0.0.1:${far.port}`;
    const env = {
      ...{ AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url },
      AMQP_SHOVEL_HOSTS: `127.0.0.1:${far.port},127.0.0.1:${far.tlsPort}`,
    };
    leader = await startGateway({ env });
    other = await bootGateway({ env, args: ["--management-port", "0"] });
    http = new Http(managementUrl(other));
  });
  afterAll(releaseAll);

  const here = async () => await channelOf(await login(other.port, GUEST));
  const there = async () => await channelOf(await login(far.port, { user: "far", password: SECRET }));
  const local = (from: string, to: string) => ({
    "src-uri": "amqp://",
    "src-queue": from,
    "dest-uri": "amqp://",
    "dest-queue": to,
  });
  const put = (name: string, value: object, as: Http = http) =>
    as.ask("PUT", `parameters/shovel/%2F/${name}`, { value });
  const stateOf = (name: string) => () => http.get(`shovels/vhost/%2F/${name}`);
  const depthOf = (queue: string) => async () => (await http.ask("GET", `queues/%2F/${queue}`)).body.messages;
  const numbers = (count: number) => Array.from({ length: count }, (_, n) => `${n}`);

  async function fill(channel: Awaited<ReturnType<typeof here>>, queue: string, count: number): Promise<void> {
    await channel.assertQueue(queue);
    for (const text of numbers(count)) channel.sendToQueue(queue, Buffer.from(text));
    await channel.waitForConfirms();
  }

  it("runs from definitions, after the file's queues exist, and is exported", async () => {
    const parameters = [{ vhost: "/", component: "shovel", name: "imported", value: local("in", "out") }];
    const queues = [{ vhost: "/", name: "out", arguments: { "x-max-length": 100 } }];
    expect((await http.ask("POST", "definitions", { parameters, queues })).status).toBe(204);
    const channel = await here();
    await fill(channel, "in", 30);
    await expect.poll(stateOf("imported")).toMatchObject({ state: "running", forwarded: 30, src_queue: "in" });
    expect(await drain(channel, "out")).toEqual(numbers(30));
    expect(await depthOf("in")()).toBe(0);
    expect((await http.get("definitions")).parameters).toEqual(parameters);
    expect((await http.ask("DELETE", "parameters/shovel/%2F/imported")).status).toBe(204);
    await expect.poll(async () => (await channel.checkQueue("in")).consumerCount).toBe(0);
  });

  it("keeps the bytes of the properties to another broker over TLS and back, and shows no password", async () => {
    const secure = `amqps://far:${SECRET}@127.0.0.1:${far.tlsPort}?cacertfile=${encodeURIComponent(ca)}`;
    expect((await put("away", { ...local("leaving", "abroad"), "dest-uri": secure })).status).toBe(201);
    await put("back", { ...local("abroad", "returned"), "src-uri": farUri });
    for (const name of ["away", "back"]) await expect.poll(stateOf(name)).toMatchObject({ state: "running" });
    await publishExact(other.url, "", "leaving");
    expect(await nextExact(other.url, "returned")).toMatchObject({ properties: EXACT_PROPERTIES, size: 200_000 });

    const shown = await Promise.all(["parameters", "shovels", "definitions"].map((path) => http.get(path)));
    expect(JSON.stringify([shown, leader.lines, other.lines])).not.toContain(SECRET);
    // What was shown can be stored again.
    const { value } = await http.get("parameters/shovel/%2F/back");
    expect((await put("back", { ...value, "dest-queue": "again" })).status).toBe(204);
    await expect.poll(depthOf("again")).toBe(0);
    await publishExact(other.url, "", "leaving");
    await expect.poll(depthOf("again")).toBe(1);
    expect((await put("copy", value)).body.reason).toContain("is masked");
  });

  it.for([
    ["an unknown certificate", () => `amqps://far:${SECRET}@127.0.0.1:${far.tlsPort}`, /certificate/],
    ["a wrong password", () => farUri.replace(SECRET, "wrong-one"), /far:\*{6}@.*ACCESS.REFUSED/],
    ["a host that is not listed", () => other.url, /AMQP_SHOVEL_HOSTS/],
  ] as const)("says that it has met %s", async ([, uri, reason]) => {
    await put("failing", { ...local("kept", "nowhere"), "dest-uri": uri(), "reconnect-delay": 0 });
    await expect.poll(stateOf("failing")).toMatchObject({ state: "terminated", reason: expect.stringMatching(reason) });
  });

  it.for(["here", "there"] as const)(
    "keeps what a full queue %s rejects, and goes on when it has room",
    async (where) => {
      const [channel, destination] = [await here(), await { here, there }[where]()];
      await destination.assertQueue("narrow", { maxLength: 3, overflow: "reject-publish" });
      await fill(channel, where, 5);
      await put(where, { ...local(where, "narrow"), ...(where === "there" && { "dest-uri": farUri }) });
      await expect.poll(stateOf(where)).toMatchObject({ state: "blocked", forwarded: 3, pending: 2 });
      expect(await depthOf(where)()).toBe(2);
      const received: string[] = [];
      await until(async () => received.push(...(await drain(destination, "narrow"))) === 5);
      expect(received).toEqual(numbers(5));
    },
  );

  it("copies from an exchange with further headers and properties", async () => {
    const channel = await here();
    await channel.assertQueue("copies");
    await channel.bindQueue("copies", "amq.direct", "a.b");
    await put("copying", {
      ...{ "src-uri": "amqp://", "src-exchange": "amq.topic", "src-exchange-key": "a.*" },
      ...{ "dest-uri": "amqp://", "dest-exchange": "amq.direct", "dest-publish-properties": { app_id: "moved" } },
      ...{ "dest-add-forward-headers": true, "dest-add-timestamp-header": true },
    });
    await expect.poll(stateOf("copying")).toMatchObject({ state: "running" });
    channel.publish("amq.topic", "a.b", Buffer.from("x"), { headers: { own: 1 } });
    const headers = {
      own: 1,
      "x-shovelled": [{ "shovel-name": "copying" }],
      "x-shovelled-timestamp": expect.any(Number),
    };
    expect((await until(() => channel.get("copies"))).properties).toMatchObject({ appId: "moved", headers });
  });

  it("is set by the command, and deletes itself after its count", async () => {
    const channel = await here();
    await fill(channel, "counted", 10);
    const value = JSON.stringify({ ...local("counted", "four"), "dest-uri": farUri, "src-delete-after": 4 });
    expect(await start(["shovel", "set", "four", value], { NATS_URL: other.natsUrl }).end).toMatchObject({
      code: 0,
      err: "",
    });
    await expect.poll(async () => (await http.ask("GET", "parameters/shovel/%2F/four")).status).toBe(404);
    expect(await drain(await there(), "four")).toEqual(numbers(4));
    expect(await drain(channel, "counted")).toEqual(numbers(10).slice(4));
    const lines = () => JSON.stringify([leader.lines, other.lines]);
    await expect.poll(lines).toContain("shovel set four");
    expect(lines()).not.toContain(SECRET);
  });

  it("lends its author no rights", async () => {
    await http.ask("PUT", "vhosts/closed", {});
    const user = async (name: string, tags: string, pattern: string) => {
      await http.ask("PUT", `users/${name}`, { password: "p", tags });
      await http.ask("PUT", `permissions/%2F/${name}`, { configure: pattern, write: pattern, read: pattern });
      return new Http(http.url, `${name}:p`);
    };
    const [maker, narrow] = [await user("maker", "policymaker", ".*"), await user("narrow", "policymaker", "^own")];
    const value = local("private", "own");
    expect((await put("try", value, await user("plain", "management", ".*"))).status).toBe(403);
    expect((await put("try", value, narrow)).status).toBe(403);
    expect((await put("try", { ...value, "src-uri": "amqp:///closed" }, maker)).status).toBe(403);
    expect((await put("try", { ...value, "dest-uri": `${farUri}?cacertfile=${ca}` }, maker)).status).toBe(403);
    await fill(await here(), "private", 1);
    const own = "amqp://narrow:p@/%2F";
    expect((await put("try", { ...value, "src-uri": own, "dest-uri": own }, narrow)).status).toBe(201);
    await expect
      .poll(stateOf("try"))
      .toMatchObject({ state: "terminated", reason: expect.stringContaining("read access") });
    expect((await put("try", value, maker)).status).toBe(204);

    await http.ask("PUT", "parameters/shovel/closed/hidden", { value: local("h1", "h2") });
    expect(JSON.stringify([await maker.get("parameters"), await maker.get("shovels")])).not.toContain("hidden");
    expect((await maker.ask("DELETE", "parameters/shovel/closed/hidden")).status).toBe(404);
    await http.ask("DELETE", "vhosts/closed");
    await http.ask("PUT", "vhosts/closed", {});
    expect(await http.get("parameters/shovel/closed")).toEqual([]);
  });

  it("runs on one gateway, and loses nothing when that is killed", async () => {
    const [count, channel] = [1_000, await there()];
    await fill(channel, "many", count);
    await put("many", { ...local("many", "arrived"), "src-uri": farUri, "src-prefetch-count": 5 });
    await expect.poll(depthOf("arrived")).toBeGreaterThan(0);
    expect((await channel.checkQueue("many")).consumerCount).toBe(1);
    await leader.kill("SIGKILL");
    await fill(channel, "many", count + 1);
    const received = new Set<string>();
    await (await here()).consume("arrived", (message) => received.add(String(message?.content)), { noAck: true });
    await until(() => received.size === count + 1);
    expect([...received]).toEqual(numbers(count + 1));
    await expect.poll(stateOf("many")).toMatchObject({ state: "running" });
  });
});
