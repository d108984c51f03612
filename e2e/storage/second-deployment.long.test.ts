// An account has one deployment: another one is refused before it changes anything, also on streams of earlier
// releases.
import { Kvm } from "@nats-io/kv";
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { start } from "../harness/gateways/command.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { openSite, orders } from "../harness/sites/restricted.ts";

const STAGING = { AMQP_BUCKET: "staging" };
const OWNER = { "amqp-stream": "AMQP", "amqp-bucket": expect.stringMatching(/^amqp($| \()/) };

describe.each(["recorded", "not recorded"])("where the owner is %s", (owner) => {
  it.each([STAGING, { AMQP_STREAM: "OTHER" }, { ...STAGING, AMQP_STREAM: "OTHER" }])(
    "refuses a gateway and commands with %o",
    async (names) => {
      const site = await openSite();
      const channel = await orders(await site.boot(), ["a", "b"]);
      if (owner !== "recorded") await site.disown();
      const before = await site.configs();
      const refusal = await site.refusal({
        ...names,
        AMQP_STREAM_MAX_BYTES: "100000",
        AMQP_SERVICEBUS_CONFIG: entityFile([]),
      });
      expect(refusal).toMatch(/AMQP_STREAM.*AMQP_BUCKET.*another NATS account/);
      expect(refusal).not.toMatch(/delete|remove/);
      for (const command of ["check", "topology"]) {
        const { code, out, err } = await start([command], { ...site.env, ...names }).end;
        expect([code, out + err]).toEqual([1, expect.stringContaining(refusal)]);
      }
      expect(await site.configs()).toEqual(before);
      expect(await drain(channel, "orders")).toEqual(["a", "b"]);
    },
  );
});

it.each(["/", "shop"])(
  "lets only the bucket with the queues of %s adopt, though another is newer and has their names",
  async (vhost) => {
    const site = await openSite();
    const env = { AMQP_VHOSTS: "shop", AMQP_SERVICEBUS_CONFIG: entityFile([]) };
    const first = await site.boot(env);
    await orders(first, ["a"], vhost);
    await first.stop();
    await site.disown();
    const key = vhost === "/" ? "q.orders" : "o.shop.q.orders";
    const record = (await (await site.natsClient.bucket()).get(key))?.json<object>();
    const staging = await new Kvm(site.natsClient.nats).create("staging");
    await staging.put(key, JSON.stringify({ ...record, id: 7 }));
    await staging.put("fleet", '{"clean":true}');

    expect(await site.refusal({ ...env, ...STAGING })).toMatch(/its queue \S*orders.*AMQP_BUCKET=amqp/);
    expect(await drain(await orders(await site.boot(env), [], vhost), "orders")).toEqual(["a"]);
    for (const name of ["AMQP", "AMQP_SB", "KV_amqp"]) {
      expect((await site.natsClient.manager.streams.info(name)).config.metadata).toMatchObject({
        ...OWNER,
        team: "shop",
      });
    }
  },
);

it("leaves a stream without queues to the bucket that is in use", async () => {
  const site = await openSite();
  await site.boot();
  await site.disown();
  expect(await site.refusal(STAGING)).toContain("AMQP_BUCKET=amqp");
});

it.each(["no stream", "a stream made by hand"])(
  "serves one of two deployments that start at once on %s",
  async (found) => {
    const site = await openSite();
    if (found !== "no stream")
      await site.natsClient.manager.streams.add({ name: "AMQP", subjects: ["amqp.>"], discard: "new" });
    const buckets = ["amqp", "staging", "amqp", "staging"];
    const results = await Promise.allSettled(buckets.map((AMQP_BUCKET) => site.boot({ AMQP_BUCKET })));
    const winner = (await site.natsClient.streamConfig()).metadata?.["amqp-bucket"];
    expect(buckets.filter((_, i) => results[i]?.status === "fulfilled")).toEqual([winner, winner]);
    expect((await site.configs()).map(({ name }) => name)).toEqual(["AMQP", `KV_${winner}`]);
  },
);

it("creates nothing if only the Service Bus stream is taken", async () => {
  const site = await openSite();
  await site.natsClient.manager.streams.add({ name: "OLD_SB", subjects: ["amqp-sb.>"] });
  expect(await site.refusal({ AMQP_SERVICEBUS_CONFIG: entityFile([]) })).toContain("OLD_SB");
  expect(await site.configs()).toHaveLength(1);
});
