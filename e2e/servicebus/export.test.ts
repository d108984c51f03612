// The entities of a namespace as a file: what one gateway serves, another one serves from it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const queues = [
  {
    Name: "orders",
    Properties: { LockDuration: "PT30S", MaxDeliveryCount: 3, ForwardDeadLetteredMessagesTo: "failed" },
  },
  { Name: "failed", Properties: { RequiresSession: false, DefaultMessageTimeToLive: "P7D", MaxSizeInMegabytes: 2048 } },
];
const correlation = {
  FilterType: "Correlation",
  CorrelationFilter: { Label: "paid", Properties: { region: "eu", tries: 2 } },
};
const sql = { FilterType: "Sql", SqlFilter: { SqlExpression: "size > 5" }, Action: { SqlExpression: "SET seen = 1" } };
const subscriptions = [
  { Name: "all" },
  {
    Name: "some",
    Rules: [
      { Name: "big", Properties: sql },
      { Name: "paid", Properties: correlation },
    ],
  },
];
const topics = [{ Name: "events", Subscriptions: subscriptions }];

it("can be read by a gateway again", async () => {
  const { port } = await startNamespace(queues, {}, topics);
  const file = join(temporaryFolder("amqp-export"), "Config.json");
  const exported = start(["servicebus", "export", file], { SERVICEBUS_CONNECTION: connectionString(port) });
  expect(await exported.end).toEqual({ code: 0, out: "", err: "" });
  const [namespace] = JSON.parse(readFileSync(file, "utf8")).UserConfig.Namespaces;
  expect(namespace.Queues).toMatchObject([...queues].reverse());
  expect(namespace.Topics).toMatchObject(topics);
  const other = await bootGateway({ env: { AMQP_SERVICEBUS_CONFIG: file } });
  const again = start(["servicebus", "export"], { SERVICEBUS_CONNECTION: connectionString(other.port) });
  expect((await again.end).out).toBe(readFileSync(file, "utf8"));
});

it("names the fault of the connection string or the key", async () => {
  const { port } = await startNamespace([]);
  const run = (connection: string) => start(["servicebus", "export"], { SERVICEBUS_CONNECTION: connection }).end;
  expect(await run("Endpoint=sb://x")).toMatchObject({
    code: 1,
    err: expect.stringContaining("is not a connection string"),
  });
  expect(await run(connectionString(port, "b3RoZXI="))).toMatchObject({ code: 1, err: expect.stringContaining("401") });
});

it("keeps a subscription without rules from receiving", async () => {
  const { port } = await startNamespace([], {}, topics);
  await connect(connectionString(port)).createRuleManager("events", "all").deleteRule("$Default");
  const file = join(temporaryFolder("amqp-export"), "Config.json");
  await start(["servicebus", "export", file], { SERVICEBUS_CONNECTION: connectionString(port) }).end;
  const client = connect(connectionString((await bootGateway({ env: { AMQP_SERVICEBUS_CONFIG: file } })).port));
  await client.createSender("events").sendMessages({ body: "big", applicationProperties: { size: 9 } });
  const peek = (name: string) => client.createReceiver("events", name).peekMessages(1);
  expect([(await peek("some")).length, (await peek("all")).length]).toEqual([1, 0]);
});

it("keeps the parameters of rules with their types, and the action of a default rule", async () => {
  const { port } = await startNamespace([], {}, topics);
  const administration = new ServiceBusAdministrationClient(connectionString(port));
  for (const name of ["all", "some"])
    for await (const rule of administration.listRules("events", name))
      await administration.deleteRule("events", name, rule.name);
  await administration.createRule(
    "events",
    "all",
    "$Default",
    { sqlExpression: "1=1" },
    { sqlExpression: "SET n = 1" },
  );
  await administration.createRule(
    "events",
    "some",
    "recent",
    {
      sqlExpression: "sys.EnqueuedTimeUtc > @since AND size / @half = 4 AND region = @region",
      // Cast: the SDK's types omit dates.
      sqlParameters: { "@since": new Date(0) as never, "@half": 2, "@region": "eu" },
    },
    { sqlExpression: "SET n = @n", sqlParameters: { "@n": 2.5 } },
  );
  const file = join(temporaryFolder("amqp-export"), "Config.json");
  await start(["servicebus", "export", file], { SERVICEBUS_CONNECTION: connectionString(port) }).end;
  const received = async (at: number): Promise<unknown> => {
    const client = connect(connectionString(at));
    const sent = [8, 20].map((size) => ({ body: size, applicationProperties: { size, region: "eu" } }));
    await client.createSender("events").sendMessages(sent);
    const peeked = await Promise.all(
      ["all", "some"].map((name) => client.createReceiver("events", name).peekMessages(9)),
    );
    return peeked.map((messages) => messages.map(({ applicationProperties }) => applicationProperties?.n));
  };
  const copy = await bootGateway({ env: { AMQP_SERVICEBUS_CONFIG: file } });
  for (const at of [port, copy.port]) expect(await received(at)).toEqual([[1, 1], [2.5]]);
});
