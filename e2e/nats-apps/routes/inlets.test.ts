// Creating and deleting inlets. table.ts sends messages through one for each route.
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { numbered, openSite, type Site, take } from "./site.ts";

let site: Site;
const inlet = (...args: string[]) => runCommand(["inlet", ...args], { NATS_URL: site.gateway.natsUrl });
const refusal = (text: string) => ({ code: 1, err: expect.stringContaining(text) });

beforeAll(async () => {
  site = await openSite("rabbitmq", { AMQP_VHOSTS: "shop" });
});
afterAll(releaseAll);

it("an inlet in a virtual host passes messages to an outlet, also if no queue is bound", async () => {
  await (await site.open({ vhost: "shop" })).assertExchange("Shop:Placed", "fanout");
  await site.setOutlet("audit", { exchange: "Shop:Placed" }, "shop");
  for (let repeat = 0; repeat < 2; repeat++) {
    const { out } = await inlet("set", "placed.in", "--exchange", "Shop:Placed", "--vhost", "shop");
    expect(out).toContain("amqp.@shop.placed=2Ein for an empty routing key");
  }
  expect(JSON.parse((await inlet("list")).out)).toEqual([
    { vhost: "shop", name: "placed.in", exchange: "Shop:Placed" },
  ]);
  expect(await site.http.get("exchanges/shop/Shop:Placed/nats")).toMatchObject({ inlets: ["placed.in"] });
  const texts = numbered("event", 50);
  for (const text of texts) await site.nats.stream.publish("amqp.@shop.placed=2Ein", text);

  expect(await inlet("delete", "placed.in", "--vhost", "shop")).toMatchObject({ code: 0, err: "" });
  expect(await take(site.nats, "shop@outlet+audit")).toEqual(texts);
  expect([await site.http.get("queues/shop"), await site.http.get("shovels")]).toEqual([[], []]);
  expect((await site.http.ask("GET", "exchanges/shop/placed.in")).status).toBe(404);
});

it("deleting an inlet loses none of the messages that wait for a full queue", async () => {
  const channel = await site.open();
  await channel.assertExchange("jobs", "fanout");
  await channel.assertQueue("narrow", { arguments: { "x-max-length": 2, "x-overflow": "reject-publish" } });
  await channel.bindQueue("narrow", "jobs", "");
  await inlet("set", "jobs-in", "--exchange", "jobs");
  const texts = numbered("job", 4);
  for (const text of texts) await site.nats.stream.publish("amqp.jobs-in", text);
  expect(await inlet("delete", "jobs-in")).toMatchObject(refusal("has not forwarded"));

  const received: string[] = [];
  await expect.poll(async () => received.push(...(await drain(channel, "narrow"))), { interval: 200 }).toBe(4);
  expect(received).toEqual(texts);
  expect(await inlet("delete", "jobs-in")).toMatchObject({ code: 0 });
});

it("an inlet neither takes over nor deletes another application's objects", async () => {
  const channel = await site.open();
  await channel.assertQueue("mine");
  await channel.assertExchange("hidden", "fanout", { internal: true });
  expect(await inlet("set", "mine", "--exchange", "jobs")).toMatchObject(refusal("the queue mine exists"));
  expect(await inlet("set", "hidden", "--exchange", "jobs")).toMatchObject(refusal("the exchange hidden exists"));
  expect(await inlet("set", "in", "--exchange", "hidden")).toMatchObject(refusal("is internal"));
  expect(await inlet("set", "in", "--exchange", "in")).toMatchObject(refusal("differs"));
  expect(await inlet("set", "amq.in", "--exchange", "jobs")).toMatchObject(refusal("amq."));
  expect(await inlet("delete", "mine")).toMatchObject(refusal("there is no inlet mine"));
  expect(await site.http.get("shovels")).toEqual([]);
});

it.for(["QUEUES", "EXCHANGES", "BINDINGS"])("a new inlet needs room among the %s of its virtual host", async (kind) => {
  const setting = `AMQP_MAX_NAMESPACE_${kind}`;
  const set = (name: string) =>
    runCommand(["inlet", "set", name, "--exchange", "jobs"], { NATS_URL: site.gateway.natsUrl, [setting]: "1" });
  expect(await inlet("set", "first", "--exchange", "jobs")).toMatchObject({ code: 0, err: "" });
  expect(await set("second")).toMatchObject(refusal(`raise ${setting}`));
  expect(await set("first")).toMatchObject({ code: 0, err: "" });
  expect(JSON.parse((await inlet("list")).out)).toMatchObject([{ name: "first" }]);
  expect(await inlet("delete", "first")).toMatchObject({ code: 0, err: "" });
});

it("where there are no shovels, an inlet is refused with the reason", async () => {
  const args = ["inlet", "set", "in", "--exchange", "jobs"];
  const { gateway } = await openSite("hip");
  expect(await runCommand(args, { NATS_URL: gateway.natsUrl })).toMatchObject(refusal("AMQP_PROFILE=rabbitmq"));
  expect(await runCommand(args, { NATS_URL: site.gateway.natsUrl, AMQP_AUTH: "jwt" })).toMatchObject(
    refusal("no shovels"),
  );
});
