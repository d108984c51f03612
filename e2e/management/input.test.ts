// Malformed input changes nothing, PUT and import read an object alike, and the OpenAPI document describes the input.
import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { beforeAll, expect, it } from "vitest";
import { MANAGEMENT_ROUTES } from "../harness/door-routes.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

let http: Http;
beforeAll(async () => {
  const args = ["--profile", "rabbitmq", "--servicebus", "--management-port", "0", "--user", "admin:secret-1"];
  http = new Http(managementUrl(await bootGateway({ args })), "admin:secret-1");
});

const PUBLISH = "exchanges/%2F/amq.default/publish";
const status = async (...request: Parameters<Http["ask"]>): Promise<number> => (await http.ask(...request)).status;
const TAKE = { count: 1, ackmode: "ack_requeue_false" };

it.each<[string, string, object?]>([
  ...[{ truncate: null }, { truncate: "abc" }, { truncate: -1 }, { encoding: 1 }].map(
    (bad): [string, string, object] => ["POST", "/get", { ...TAKE, ...bad }],
  ),
  ["DELETE", "?if-empty=yes"],
  ["DELETE", "?if-empty=True"],
  ["DELETE", "?if-unused=ture"],
  ["DELETE", "?if_empty=true"],
  ["POST", "/discard?text=other", {}],
  ["POST", "/discard", { count: true }],
  ["POST", "/discard", { text: null }],
  ["POST", "/discard", { constructor: "x" }],
])("%s queue%s %j is refused and keeps the message", async (method, path, body) => {
  const name = crypto.randomUUID();
  await http.ask("PUT", `queues/%2F/${name}`, {});
  await http.ask("POST", PUBLISH, { routing_key: name, payload: "kept" });
  expect(await status(method, `queues/%2F/${name}${path}`, body)).toBe(400);
  expect((await http.ask("POST", `queues/%2F/${name}/get`, TAKE)).body).toMatchObject([{ payload: "kept" }]);
});

it("refuses invalid base64, and accepts its variants", async () => {
  await http.ask("PUT", "queues/%2F/bytes", {});
  await http.ask("PUT", "servicebus/bytes", {});
  const garbage = { payload: '{"order":1}', payload_encoding: "base64" };
  expect(await status("POST", PUBLISH, { ...garbage, routing_key: "bytes" })).toBe(400);
  expect(await status("POST", "servicebus/bytes/send", garbage)).toBe(400);
  const variants = ["+/8=", "+/8", "-_8", "+/\r\n8=\n"];
  for (const payload of variants) await http.ask("POST", PUBLISH, { ...garbage, payload, routing_key: "bytes" });
  expect(await http.get("queues/%2F/bytes/peek")).toMatchObject(variants.map(() => ({ payload: "+/8=" })));
});

const POLICY = { pattern: "^none$", definition: { "max-length": 1 } };

it.each<[string, object, object | undefined]>([
  ["queues", { durable: "true", auto_delete: null }, { durable: true, auto_delete: false }],
  ["queues", { arguments: [["x-max-length", 3]] }, { arguments: { "x-max-length": 3 } }],
  ["exchanges", { internal: "true", arguments: { prototype: "a" } }, { internal: true, arguments: { prototype: "a" } }],
  ["policies", { ...POLICY, priority: "5" }, { priority: 5 }],
  ["policies", { ...POLICY, priority: true }, undefined],
  ["operator-policies", POLICY, { "apply-to": "all" }],
])("PUT and import agree on %s %j", async (section, value, expected) => {
  const [put, name] = [crypto.randomUUID(), crypto.randomUUID()];
  const file =
    section === "operator-policies"
      ? { parameters: [{ component: "operator_policy", name, value }] }
      : { [section]: [{ name, ...value }] };
  const statuses = [await status("PUT", `${section}/%2F/${put}`, value), await status("POST", "definitions", file)];
  expect(statuses).toEqual(expected ? [201, 204] : [400, 400]);
  for (const each of [put, name])
    expect(await http.ask("GET", `${section}/%2F/${each}`)).toMatchObject(
      expected ? { body: expected } : { status: 404 },
    );
});

it("does not lend a shovel's stored login to a policymaker who edits it", async () => {
  const uri = "amqp://admin:secret-1@/%2F";
  const path = "parameters/shovel/%2F/mover";
  await http.ask("PUT", path, { value: { "src-uri": uri, "src-queue": "in", "dest-uri": uri, "dest-queue": "out" } });
  await http.ask("PUT", "users/eve", { password: "eve", tags: "policymaker" });
  await http.ask("PUT", "permissions/%2F/eve", { configure: "^app", write: "^app", read: "^app" });
  const eve = new Http(http.url, "eve:eve");
  const { value } = await eve.get(path);
  const edit = async (change: object, who = eve): Promise<number> =>
    (await who.ask("PUT", path, { value: { ...value, ...change } })).status;
  const own = "amqp://eve:eve@/%2F";
  expect(await edit({ "src-queue": "salaries" })).toBe(403);
  expect(await edit({ "dest-uri": own, "dest-queue": "app.out" })).toBe(403);
  expect(await edit({ "src-uri": own, "src-queue": "app.in" })).toBe(403);
  expect(await edit({ "dest-publish-properties": { headers: { CC: ["app.out"] } } })).toBe(403);
  expect(await edit({ "src-prefetch-count": 5 })).toBe(204);
  expect(await edit({ "src-queue": "other" }, http)).toBe(204);
  expect(await edit({ "src-uri": own, "dest-uri": own, "src-queue": "app.in" })).toBe(204);
});

it("serves a valid OpenAPI 3.1 document with every route, without a login", async () => {
  const document = await new Http(http.url, "nobody:wrong").get("openapi.json");
  const validator = new Validator();
  expect(await validator.validate(document)).toEqual({ valid: true });
  expect(validator.version).toBe("3.1");
  const paths = Object.entries<object>(document.paths).map(
    ([path, item]) => [path.slice(1).replace(/{\w+}/g, "*"), item] as const,
  );
  // OpenAPI forbids paths that differ only in the names of their parameters.
  expect(new Map(paths).size).toBe(paths.length);
  const routes = paths.flatMap(([path, item]) => Object.keys(item).map((method) => `${method.toUpperCase()} ${path}`));
  expect(routes.sort()).toEqual(Object.values(MANAGEMENT_ROUTES).flat().sort());
  const fits = new Ajv2020().compile(
    document.paths["/policies/{vhost}/{name}"].put.requestBody.content["application/json"].schema,
  );
  expect([POLICY, { ...POLICY, priority: true }, { ...POLICY, definition: 1 }, {}].map((body) => fits(body))).toEqual([
    true,
    false,
    false,
    false,
  ]);
});
