// The link to another broker is cut or falls silent, and that broker's objects disappear.
import { describe, expect, it, onTestFinished } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { until } from "../../harness/patience.ts";
import { define, stateOf } from "../call-fixtures.ts";
import { HERE, shovelSite } from "../shared-site.ts";

const site = shovelSite();
const { http, open, put, publish } = site;
const shovel = (more: object) => ({ "src-uri": HERE, "dest-uri": HERE, "reconnect-delay": 1, ...more });
const logOf = (name: string) => () => JSON.stringify(site.gateway(0).lines.filter((line) => line.shovel === name));

async function link() {
  const proxy = await startProxy("127.0.0.1", site.gateway(1).port);
  onTestFinished(() => proxy.close());
  return { proxy, uri: `amqp://127.0.0.1:${proxy.port}` };
}

describe("a quorum queue with a delivery limit of 2", () => {
  /** Its first message has failed that often. Its exchange exists in the virtual host `name` too, without a binding. */
  async function limited(name: string, failures: number) {
    const channel = await open();
    await channel.assertExchange(name, "fanout");
    await channel.assertQueue(name, { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 } });
    await channel.bindQueue(name, name, "");
    await publish(name, "own", ["first"], { CC: "further" });
    for (let failure = 0; failure < failures; failure++) channel.reject(await until(() => channel.get(name)));
    await http().ask("PUT", `vhosts/${name}`, {});
    for (const exchange of [name, "other"])
      await http().ask("PUT", `exchanges/${name}/${exchange}`, { type: "direct" });
    return { "src-uri": site.far(), "src-queue": name, "dest-uri": `amqp:///${name}` };
  }

  async function bind(vhost: string, queue: string, exchange: string, key: string) {
    await http().ask("PUT", `queues/${vhost}/${queue}`, {});
    await http().ask("POST", `bindings/${vhost}/e/${exchange}/q/${queue}`, { routing_key: key });
    return async () =>
      (await http().get(`queues/${vhost}/${queue}/peek?count=9`)).map(({ payload }: { payload: string }) => payload);
  }

  it.for(["named", "kept"])("keeps a blocking message through a crash, with its %s exchange", async (name) => {
    const { proxy, uri } = await link();
    const ends = { ...(await limited(name, 2)), "src-uri": uri, ...(name === "named" && { "dest-exchange": name }) };
    await define(http(), name, shovel(ends), "blocked");
    // To the source, this is a crash: the connection ends, and the shovel does nothing more with its message.
    proxy.cut();
    await http().ask("DELETE", `parameters/shovel/%2F/${name}`);
    const queue = () => http().get(`queues/%2F/${name}`);
    await expect.poll(queue).toMatchObject({ consumers: 0, messages_unacknowledged: 0 });
    expect(await queue(), "the source after the crash").toMatchObject({ messages: 1 });
    const targets = [await bind(name, "a", name, "own"), await bind(name, "b", name, "further")];
    await put(name, shovel(ends));
    for (const target of targets) await expect.poll(target).toEqual(["first"]);
  });

  it("keeps a message through the restarts of a blocked shovel without dest-queue and dest-exchange", async () => {
    const name = "restarted";
    await put(name, shovel(await limited(name, 1)));
    for (let restart = 0; restart < 3; restart++) {
      await expect.poll(stateOf(http(), name)).toMatchObject({ state: "blocked", pending: 1 });
      await http().ask("DELETE", `shovels/vhost/%2F/${name}/restart`);
    }
    await expect.poll(await bind(name, "a", name, "own")).toEqual(["first"]);
  });

  it("keeps its order through one crash", async () => {
    const name = "ordered";
    const ends = await limited(name, 1);
    await publish(name, "own", ["second"]);
    await define(http(), name, shovel({ ...ends, "dest-exchange": name }), "blocked");
    await expect.poll(await bind(name, "a", name, "own")).toEqual(["first", "second"]);
  });

  it("lets no publisher choose an exchange by the header of a copy", async () => {
    const name = "forged";
    const ends = await limited(name, 0);
    const channel = await open();
    await channel.purgeQueue(name);
    const headers = { "x-requeued-from": { exchange: "other", "routing-key": "own" } };
    await publish("", name, ["forged"], { headers });
    for (const _ of [1, 2]) channel.reject(await until(() => channel.get(name)));
    await bind(name, "a", "other", "own");
    await put(name, shovel(ends));
    await expect.poll(stateOf(http(), name)).toSatisfy(({ state, forwarded }) => state === "blocked" || forwarded > 0);
    expect(await stateOf(http(), name)(), "the forged message").toMatchObject({ forwarded: 0 });
    await expect.poll(await bind(name, name, name, "unused")).toEqual(["forged"]);
  });
});

it("a shovel follows the replacement of another broker's exchange, and counts the messages that its end loses", async () => {
  const [name, channel] = ["replaced", await open()];
  await channel.assertExchange(name, "fanout");
  await channel.assertQueue(name, { maxLength: 1, overflow: "reject-publish" });
  await define(http(), name, shovel({ "src-uri": site.far(), "src-exchange": name, "dest-queue": name }));
  await channel.deleteExchange(name);
  await expect
    .poll(stateOf(http(), name))
    .toMatchObject({ state: "terminated", reason: expect.stringContaining(name) });
  await channel.assertExchange(name, "fanout");
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running" });
  await publish(name, "", ["a", "b", "c"]);
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "blocked", forwarded: 1, pending: 2 });
  await http().ask("DELETE", `shovels/vhost/%2F/${name}/restart`);
  await expect.poll(stateOf(http(), name)).toMatchObject({ failed: 2 });
  expect(logOf(name)()).toContain("a shovel has lost 2 messages");
});

it("a shovel names an end that is silent or missing before a message comes, and recovers", async () => {
  const [{ proxy, uri }, channel] = [await link(), await open()];
  const exists = async (method: string) => {
    for (const path of ["vhosts/gone", "exchanges/%2F/gone", "queues/%2F/gone"])
      await http().ask(
        method,
        path,
        method === "PUT" ? { ...(path.startsWith("ex") && { type: "fanout" }) } : undefined,
      );
  };
  await exists("PUT");
  const silent = `${uri}?heartbeat=0`;
  const cases = [
    [{ "dest-uri": silent, "dest-queue": "out" }, "blocked", "does not answer"],
    [{ "src-uri": silent, "dest-queue": "out" }, "terminated", "does not answer"],
    [{ "dest-uri": "amqp:///gone", "dest-queue": "out" }, "blocked", "virtual host"],
    [{ "dest-queue": "gone", "dest-predeclared": true }, "blocked", "'gone'"],
    [{ "dest-exchange": "gone" }, "blocked", "'gone'"],
    [{ "dest-uri": site.far(), "dest-exchange": "gone" }, "blocked", "'gone'"],
  ] as const;
  await Promise.all(cases.map(([ends], n) => define(http(), `s${n}`, shovel({ "src-queue": `s${n}`, ...ends }))));
  proxy.stall(["to-server", "to-client"]);
  await exists("DELETE");
  const states = () => Promise.all(cases.map((_, n) => stateOf(http(), `s${n}`)()));
  await expect
    .poll(states)
    .toMatchObject(cases.map(([, state, text]) => ({ state, reason: expect.stringContaining(text) })));
  proxy.stall([]);
  await exists("PUT");
  await channel.bindQueue("gone", "gone", "");
  await expect.poll(states).toMatchObject(cases.map(() => ({ state: "running" })));
  for (const n of cases.keys()) await publish("", `s${n}`, ["m"]);
  await expect.poll(states).toMatchObject(cases.map(() => ({ state: "running", forwarded: 1 })));
});
