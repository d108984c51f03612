// What the management API reports about the copies of a topic's messages.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { beforeAll, expect, it } from "vitest";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

let address = "";
let http: Http;
let admin: ServiceBusAdministrationClient;

beforeAll(async () => {
  const gateway = await startNamespace([], { args: ["--management-port", "0"] });
  address = connectionString(gateway.port);
  http = new Http(managementUrl(gateway));
  admin = new ServiceBusAdministrationClient(address);
});

it("lists a copy that one subscription drops although another one gets the message", async () => {
  for (const topic of ["orders", "unread"]) await admin.createTopic(topic);
  await admin.createSubscription("orders", "all");
  await admin.createSubscription("orders", "onward", { forwardTo: "unread" });
  await admin.createSubscription("orders", "large", {
    deadLetteringOnFilterEvaluationExceptions: false,
    defaultRuleOptions: { name: "large", filter: { sqlExpression: "amount > 100" } },
  });
  await connect(address)
    .createSender("orders")
    .sendMessages({ body: 1, applicationProperties: { amount: "900" } });
  const discards: { reason: string; name: string }[] = await http.get("discards");
  expect(discards.map(({ reason, name }) => `${reason} ${name}`).sort()).toEqual([
    "undeliverable orders/Subscriptions/large",
    "unroutable unread",
  ]);
});

it("does not count a subscription named dlq as its topic's dead letters", async () => {
  await admin.createTopic("events");
  await admin.createSubscription("events", "dlq");
  await connect(address).createSender("events").sendMessages({ body: 1 });
  const entities: { name: string }[] = await http.get("servicebus");
  expect(entities.filter(({ name }) => name.startsWith("events"))).toMatchObject([
    { kind: "topic", active: 0, dead_letters: 0 },
    { kind: "subscription", active: 1, dead_letters: 0 },
  ]);
});
