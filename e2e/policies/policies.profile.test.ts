// Live policies and virtual hosts, over HTTP, the command line and definitions.
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { closing, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";

const { gateway, connect, open, http } = twoGateways(bootGateway);
const put = async (path: string, body: object = {}) => (await http().ask("PUT", path, body)).status;
const run = (args: readonly string[], input = "") => start(args, { NATS_URL: gateway(0).natsUrl }, input).end;

it("applies a policy to queues in use and to later ones, follows its change, and ends with it", async () => {
  const channel = await open(1);
  const rejectOne = async (queue: string) => {
    await publish(channel, "", queue, queue);
    channel.reject(await until(() => channel.get(queue)), false);
    await channel.checkQueue(queue);
  };
  const nextDead = async () => `${(await until(() => channel.get("dead", { noAck: true }))).content}`;
  for (const queue of ["dead", "job-early"]) await channel.assertQueue(queue);
  await rejectOne("job-early");
  const definition = { "dead-letter-exchange": "", "dead-letter-routing-key": "dead", "message-ttl": 600_000 };
  expect(await put("policies/%2F/jobs", { pattern: "^job\\-", definition })).toBe(201);
  await channel.assertQueue("job-late");
  for (const queue of ["job-late", "job-early"]) {
    await rejectOne(queue);
    expect(await nextDead()).toBe(queue);
  }
  expect(await http().get("queues/%2F/job-late")).toMatchObject({
    policy: "jobs",
    effective_policy_definition: definition,
  });

  expect(await put("policies/%2F/jobs", { pattern: "^job", definition: { ...definition, "message-ttl": 50 } })).toBe(
    204,
  );
  await publish(channel, "", "job-late", "expires");
  expect(await nextDead()).toBe("expires");
  expect((await http().ask("DELETE", "policies/%2F/jobs")).status).toBe(204);
  await rejectOne("job-late");
  expect(await http().get("queues/%2F/job-late")).toMatchObject({ policy: null });
  expect(await drain(channel, "dead")).toEqual([]);
});

it("gives an exchange an alternate, from the command line", async () => {
  const channel = await open();
  await channel.assertExchange("strict", "direct");
  await channel.assertQueue("rest");
  await channel.bindQueue("rest", "amq.fanout", "");
  await publish(channel, "strict", "key", "dropped");
  expect(await run(["policy", "set", "ae", "^strict$", '{"alternate-exchange":"amq.fanout"}'])).toMatchObject({
    code: 0,
  });
  await publish(channel, "strict", "key", "kept");
  expect(JSON.parse((await run(["policy", "list"])).out)).toMatchObject([{ name: "ae" }]);
  expect(await run(["policy", "delete", "ae"])).toMatchObject({ code: 0 });
  await publish(channel, "strict", "key", "dropped");
  expect(await drain(channel, "rest")).toEqual(["kept"]);
});

it("limits a quorum queue to 21 deliveries by default; a policy lifts that, and an operator policy caps it", async () => {
  const channel = await open();
  await channel.assertQueue("poison", { arguments: { "x-queue-type": "quorum" } });
  const deliveries = async () => {
    await channel.purgeQueue("poison");
    await publish(channel, "", "poison", "m");
    for (let count = 0; ; count++) {
      const message = count < 30 && (await channel.get("poison"));
      if (message === false) return count;
      channel.reject(message, true);
    }
  };
  expect(await deliveries()).toBe(21);
  await put("policies/%2F/unlimited", {
    pattern: "^poison$",
    "apply-to": "quorum_queues",
    definition: { "delivery-limit": -1 },
  });
  expect(await deliveries()).toBe(30);
  await put("operator-policies/%2F/cap", { pattern: "^poison$", definition: { "delivery-limit": 2 } });
  expect(await deliveries()).toBe(3);
});

it.for([
  [{ pattern: "(" }, /not a valid JavaScript regular expression/],
  [{ pattern: "\\Aorders" }, /not a valid JavaScript regular expression/],
  [{ pattern: "^(a+)+$" }, /takes too long/],
  [{ definition: { "federation-upstream": "x" } }, /^Validation failed: 'federation-upstream' is not recognised/],
  [{ definition: { "message-ttl": "5" } }, /'message-ttl' cannot be "5"/],
  [{ "apply-to": "topics" }, /apply-to must be/],
] as const)("refuses the policy %j", async ([fault, reason]) => {
  await put(`queues/%2F/${"a".repeat(60)}b`);
  const { status, body } = await http().ask("PUT", "policies/%2F/bad", {
    pattern: "x",
    definition: { expires: 1 },
    ...fault,
  });
  expect([status, body.reason]).toEqual([400, expect.stringMatching(reason)]);
  expect((await http().ask("GET", "policies/%2F/bad")).status).toBe(404);
});

it("creates a virtual host of any name with a default queue type, and deletes it with its contents", async () => {
  const path = "vhosts/%2Fa.prod";
  await expect(connect(0, "/a.prod")).rejects.toThrow();
  expect(await put(path, { default_queue_type: "quorum" })).toBe(201);
  const channel = await open(0, "/a.prod");
  await channel.assertQueue("q");
  await channel.assertQueue("", { exclusive: true });
  expect(await http().get("queues/%2Fa.prod/q")).toMatchObject({ type: "quorum", delivery_limit: 20 });
  const closed = closing(await connect(0, "/a.prod"));
  expect((await http().ask("DELETE", path)).status).toBe(204);
  expect((await closed).code).toBe(320);
  await expect(connect(0, "/a.prod")).rejects.toThrow();
  expect(await put("queues/%2Fa.prod/other")).toBe(404);
  expect(await put(path)).toBe(201);
  expect((await http().ask("GET", "queues/%2Fa.prod/q")).status).toBe(404);
});

function definitionsOf(vhost: string, ttl: number) {
  const value = { pattern: "", "apply-to": "queues", priority: 0, definition: { "max-length": 9 } };
  return {
    users: [{ name: "reader" }],
    vhosts: [{ name: vhost, default_queue_type: "quorum", limits: { "max-queues": 5 } }],
    policies: [{ vhost, name: "ttl", pattern: "^q", definition: { "message-ttl": ttl, "ha-mode": "all" } }],
    parameters: [{ vhost, component: "operator_policy", name: "cap", value }],
    exchanges: [{ vhost, name: "", type: "direct" }],
    queues: [{ vhost, name: "q" }],
  };
}

it.for(["HTTP", "command"])(
  "imports definitions by %s, again with a changed policy, and names what it leaves out",
  async (way) => {
    const vhost = `by.${way}`;
    for (const ttl of [600_000, 100]) {
      const file = JSON.stringify(definitionsOf(vhost, ttl));
      const notes =
        way === "HTTP"
          ? (await http().ask("POST", "definitions", file)).headers.get("import-notes")
          : (await run(["definitions", "import", "-"], file)).out;
      expect(notes).toMatch(/users \(1\).*ha-mode of policy ttl/s);
      expect(await http().get(`queues/${vhost}/q`)).toMatchObject({
        type: "quorum",
        effective_policy_definition: { "message-ttl": ttl, "max-length": 9 },
      });
    }
    await (await open(0, vhost)).assertQueue("q");
    const exported = await http().get(`definitions/${vhost}`);
    expect(exported).toMatchObject({
      policies: [{ name: "ttl" }],
      parameters: [{ name: "cap" }, { value: { "max-queues": 5 } }],
    });
    expect((await http().ask("POST", `definitions/${vhost}`, exported)).status).toBe(204);
  },
);

it("keeps no virtual host of a refused import, and accepts a file of only virtual hosts", async () => {
  expect((await http().ask("POST", "definitions", definitionsOf("refused", -1))).status).toBe(400);
  expect((await http().ask("GET", "vhosts/refused")).status).toBe(404);
  expect((await http().ask("POST", "definitions", { vhosts: [{ name: "only" }] })).status).toBe(204);
  await open(0, "only");
});

it.for(["-1", "abc"])("refuses the expiration %s over HTTP", async (expiration) => {
  const message = { routing_key: "dead", payload: "", properties: { expiration } };
  expect((await http().ask("POST", "exchanges/%2F/amq.default/publish", message)).status).toBe(400);
});
