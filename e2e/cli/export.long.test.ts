// An export of definitions restores the Service Bus entities too, and names what it leaves out.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { type Ran, runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";

const KEY = Buffer.alloc(32, 7).toString("base64");
const keys = [{ name: "sender", rights: ["Send"], primaryKey: KEY, secondaryKey: KEY }];
const rules = [
  {
    name: "large",
    filter: "amount > @least",
    filterParameters: { "@least": 100 },
    action: "SET big = 1",
    createdAt: 1,
  },
  { name: "paid", filter: { label: "paid", properties: { at: { type: "int", value: "5" } } }, createdAt: 2 },
];
const queue = (path: string, properties: object = {}, more: object = {}) => ({
  kind: "queue",
  path,
  properties,
  rules: [],
  ...more,
});
/** In the order of an export, which puts an entity before the target of its forwarding. */
const ENTITIES = [
  queue("a-front", { ForwardTo: "orders" }),
  { kind: "topic", path: "events", properties: { EnablePartitioning: "true" }, rules: [] },
  { kind: "subscription", path: "events/Subscriptions/billing", properties: { MaxDeliveryCount: "3" }, rules },
  queue("orders", { MaxMessageSizeInKilobytes: "64" }, { authorizationRules: keys }),
  queue("run-1:orders", { RequiresSession: "true" }),
];

interface Site {
  readonly gateway: BootedGateway;
  readonly http: Http;
  run(...args: string[]): Promise<Ran>;
}

async function boot(args: readonly string[] = ["--servicebus"]): Promise<Site> {
  const gateway = await bootGateway({ args: ["--profile", "rabbitmq", "--management-port", "0", ...args] });
  const run = (...command: string[]): Promise<Ran> =>
    runCommand(["definitions", ...command], { NATS_URL: gateway.natsUrl });
  return { gateway, http: new Http(managementUrl(gateway)), run };
}

const entitiesOf = async ({ http }: Site): Promise<unknown> =>
  (await http.get("definitions?secrets=true")).servicebus_entities;
const [file, masked] = ["secrets.json", "masked.json"].map((name) => join(temporaryFolder("export"), name)) as [
  string,
  string,
];
let source: Site;

beforeAll(async () => {
  source = await boot();
  const { status, headers } = await source.http.ask("POST", "definitions", { servicebus_entities: ENTITIES });
  expect([status, headers.get("import-created")]).toEqual([204, "5"]);
  expect(await source.run("export", file, "--secrets")).toMatchObject({ code: 0, err: "" });
});
afterAll(releaseAll);

it("restores working entities with their rules and keys, also beside a Config.json", async () => {
  expect(JSON.parse(readFileSync(file, "utf8")).servicebus_entities).toEqual(ENTITIES);
  const target = await boot(["--servicebus-config", entityFile([{ Name: "zone" }])]);
  expect((await target.run("import", file, "--dry-run")).out).toContain("+ Service Bus topic events");
  expect(await entitiesOf(target)).toHaveLength(1);
  expect((await target.run("import", file)).out).toContain("Created 5;");
  expect((await target.run("import", file)).out).toMatch(/^Created 0;/);
  await expect.poll(() => entitiesOf(target)).toMatchObject([...ENTITIES, { path: "zone" }]);
  await target.http.ask("POST", "servicebus/a-front/send", { payload: "m", payload_encoding: "string" });
  expect(await target.http.get("servicebus/orders/peek")).toMatchObject([{ payload: "m" }]);
});

it("restores the entities from AMQP_DEFINITIONS too", async () => {
  expect(await entitiesOf(await boot(["--servicebus", "--definitions", file]))).toEqual(ENTITIES);
});

it("names the secrets and the queues that it leaves out", async () => {
  const connection = await connect(source.gateway.url);
  await (await connection.createChannel()).assertQueue("", { exclusive: true });
  const value = { "src-uri": "amqp://guest:guest@", "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "out" };
  await source.http.ask("PUT", "parameters/shovel/%2F/copy", { value });
  const notes =
    /the keys of the Service Bus entity orders.*the passwords of shovel copy.*server-named queues in vhost \/ \(1\)/s;
  expect((await source.run("export", masked)).err).toMatch(notes);
  expect((await source.http.ask("GET", "definitions")).headers.get("export-notes")).toMatch(notes);
  expect(readFileSync(masked, "utf8")).not.toContain(KEY);
  expect((await (await boot()).run("import", masked)).out).toContain("left out: the keys of Service Bus queue orders");
  await connection.close();
});

it("says that a broker without Service Bus leaves the entities out", async () => {
  const plain = await boot([]);
  expect(await plain.run("import", file)).toMatchObject({
    code: 0,
    out: expect.stringContaining("Service Bus entities (5)"),
  });
  expect((await plain.run("export")).out).not.toContain("servicebus_entities");
});

it("keeps an entity that differs, and says so", async () => {
  const { headers } = await source.http.ask("POST", "definitions", { servicebus_entities: [queue("orders")] });
  expect(headers.get("import-notes")).toContain("left out: Service Bus queue orders");
  expect(await entitiesOf(source)).toEqual(ENTITIES);
});

it.for([
  [queue("bad name"), "not a valid entity name"],
  [queue("q", { LockDuration: "PT1H" }), "LockDuration"],
  [queue("q", { LockDuration: 5 }), "an object of strings"],
  [queue("q", { ForwardTo: "missing" }), "not a queue or topic"],
  [queue("q", {}, { rules }), "only a subscription has rules"],
  [queue("q", {}, { authorizationRules: [{ ...keys[0], rights: ["All"] }] }), "Listen, Send or Manage"],
  [queue("GOOD"), "defined twice"],
  [{ ...queue("missing/Subscriptions/s"), kind: "subscription" }, "there is no topic"],
  [
    { ...queue("events/Subscriptions/s"), kind: "subscription", rules: [{ name: "r", filter: "a >" }] },
    "Subscriptions/s:",
  ],
] as const)("imports nothing from a file with %j", async ([entity, problem]) => {
  const definitions = { queues: [{ name: "good" }], servicebus_entities: [queue("good"), entity] };
  expect((await source.http.ask("POST", "definitions", definitions)).body.reason).toContain(problem);
  expect([await entitiesOf(source), (await source.http.ask("GET", "queues/%2F/good")).status]).toEqual([ENTITIES, 404]);
});
