// The answers of the management API fit the schemas of its OpenAPI document.
import { Ajv2020 } from "ajv/dist/2020.js";
import { expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

const Q = "queues/{vhost}/{queue}";
const E = "servicebus/{entity}";

interface Operation {
  readonly summary: string;
  readonly responses: Readonly<Record<string, { content?: { "application/json": { schema: object } } }>>;
}

it("describes the answer of every route that RabbitMQ lacks, and of those that the page reads", async () => {
  const gateway = await bootGateway({
    args: ["--profile", "rabbitmq", "--servicebus", "--management-port", "0", "--user", "admin:secret"],
  });
  const http = new Http(managementUrl(gateway), "admin:secret");
  const { paths, components } = await http.get("openapi.json");
  const ajv = new Ajv2020({ strict: false });
  const untried = new Set(
    Object.entries<Record<string, Operation>>(paths).flatMap(([path, item]) =>
      Object.entries(item).flatMap(([method, { summary }]) =>
        summary === "As in RabbitMQ" ? [] : `${method.toUpperCase()} ${path.slice(1)}`,
      ),
    ),
  );
  /** `route` may end with a query. */
  const check = async (route: string, names: Readonly<Record<string, string>> = {}, body?: object): Promise<void> => {
    const [method = "", path = "", query = ""] = route.split(/[ ?]/);
    const all: Record<string, string> = { vhost: "/", queue: "dead", entity: "jobs", ...names };
    const reply = await http.ask(
      method,
      `${path.replace(/{(\w+)}/g, (_, name) => encodeURIComponent(all[name] ?? ""))}?${query}`,
      body,
    );
    untried.delete(`${method} ${path}`);
    expect(reply.status, `${route}: ${JSON.stringify(reply.body)}`).toBeLessThan(300);
    const { responses }: Operation = paths[`/${path}`][method.toLowerCase()];
    const schema = (responses[reply.status] ?? responses["2XX"])?.content?.["application/json"].schema;
    expect(schema !== undefined, `${route} has a body`).toBe(reply.body !== undefined);
    if (schema === undefined) return;
    const fits = ajv.compile({ ...schema, components });
    expect(fits(reply.body) || fits.errors, route).toBe(true);
    expect(fits("text"), `${route} has a schema`).toBe(false);
    expect(reply.body, `${route} has an item to check`).not.toEqual([]);
  };

  const channel = await channelOf(await login(gateway.port, { user: "admin", password: "secret" }));
  await check(`PUT ${Q}`, {}, {});
  await channel.assertQueue("work", { messageTtl: 0, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  await channel.assertQueue("idle");
  await channel.consume("idle", () => undefined);
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("dead", "later", "");
  channel.publish("later", "", Buffer.from("m"), { headers: { "x-delay": 3_600_000 } });
  for (let count = 0; count < 3; count++) channel.publish("amq.topic", "unwanted", Buffer.from("m"));
  for (let count = 0; count < 4; count++)
    await check(
      "POST exchanges/{vhost}/{exchange}/publish",
      { exchange: "amq.default" },
      { routing_key: "work", payload: "m" },
    );
  await expect.poll(async () => (await http.get("queues/%2F/dead")).messages_ready).toBe(4);
  await new Http(http.url, "nobody:wrong").ask("GET", "status");
  await expect.poll(() => http.get("overview/history")).not.toEqual([]);

  const subscription = { entity: "events/Subscriptions/all", name: "red" };
  await check(`PUT ${E}`, {}, {});
  await check(`PUT ${E}`, { entity: "ordered" }, { properties: { RequiresSession: true } });
  await check(`PUT ${E}`, { entity: "events" }, { kind: "topic" });
  await check(`PUT ${E}`, subscription, {});
  await check(`PUT ${E}/rules/{name}`, subscription, { filter: { label: "red" } });
  for (let count = 0; count < 3; count++) await check(`POST ${E}/send`, {}, { payload: "m" });
  await check(`POST ${E}/send`, { entity: "ordered" }, { payload: "m", properties: { session_id: "a" } });

  const mute = { type: "queue", name: "dead", kind: "dead-letters-growing" };
  await check("PUT mutes/{vhost}/{type}/{name}/{kind}", mute, { after: 600 });
  await expect.poll(() => http.get("hints"), { interval: 250 }).not.toEqual([]);
  for (const path of ["hints", "mutes", "mutes/{vhost}"]) await check(`GET ${path}`);
  await check("DELETE mutes/{vhost}/{type}/{name}/{kind}", mute);

  await check("PUT outlets/{vhost}/{name}", { name: "audit" }, { exchange: "later", pattern: "eu.#", expires: 600 });
  for (const path of ["outlets", "outlets/{vhost}"]) await check(`GET ${path}`);
  await check("GET exchanges/{vhost}/{exchange}/nats", { exchange: "later" });
  await check("DELETE outlets/{vhost}/{name}", { name: "audit" });

  const value = { "src-uri": "amqp://", "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "out" };
  const shovel = { component: "shovel", name: "paused" };
  await check("PUT parameters/{component}/{vhost}/{name}", shovel, { value });
  for (const action of ["pause", "resume"]) await check(`PUT shovels/{vhost}/{name}/${action}`, shovel);
  await check("DELETE parameters/{component}/{vhost}/{name}", shovel);

  const policy = { pattern: "^dead$", "apply-to": "queues", definition: { "max-length": 1 } };
  for (const path of ["policies", "operator-policies"])
    await check(`GET ${path}/{vhost}/{name}/preview?policy=${encodeURIComponent(JSON.stringify(policy))}`, {
      name: "p",
    });
  await check("POST definitions-preview", {}, { policies: [{ name: "p", ...policy }] });

  const lists = [
    "discard-groups",
    "discard-groups/{vhost}",
    "nodes",
    "connections",
    "channels",
    "consumers",
    "queues",
    "queues?page=1",
    "exchanges",
    "bindings",
    "discards",
    "discards/{vhost}",
    "servicebus",
  ];
  for (const path of ["overview", "overview/history", "status", "check", "storage", "capabilities", ...lists])
    await check(`GET ${path}`);
  for (const path of [Q, `${Q}/history`, `${Q}/delayed`]) await check(`GET ${path}`);
  for (const action of ["pause", "resume"]) await check(`PUT ${Q}/${action}`, { queue: "idle" });
  await check(`GET ${Q}`, { queue: "idle" });
  for (const part of ["", "/delayed", "/route"])
    await check(`GET exchanges/{vhost}/{exchange}${part}`, { exchange: "later" });
  for (const part of ["", "/match"]) await check(`GET ${E}${part}`, { entity: "events" });
  await check(`GET ${E}/sessions`, { entity: "ordered" });
  for (const [path, named, target] of [
    [Q, "queues/%2F/dead", "work"],
    [E, "servicebus/jobs", "events"],
  ] as const) {
    for (const part of ["peek?decode=true", "count", "dead-letters"]) await check(`GET ${path}/${part}`);
    const [{ sequence }] = await http.get(`${named}/peek`);
    await check(`POST ${path}/repair`, {}, { sequence, payload: "new", to_queue: target });
    await check(`POST ${path}/move`, {}, { count: 1, to_queue: target });
    await check(`POST ${path}/discard`, {}, { count: 1 });
  }
  await check(`POST ${Q}/get`, {}, {});
  await check(`DELETE ${E}/rules/{name}`, subscription);
  await check(`DELETE ${E}`);
  expect([...untried]).toEqual([]);
});
