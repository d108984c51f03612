// A migration changes nothing without --run, and moves only the queues that it may. A second gateway serves RabbitMQ's
// queues.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { program } from "../../src/cli/program.ts";
import { ALL_RIGHTS, Managed } from "../managed.ts";
import { runCommand } from "./run.ts";

let source: Managed;
let target: Managed;
beforeAll(async () => {
  [source, target] = await Promise.all([Managed.boot(), Managed.boot({ AMQP_SHOVEL_HOSTS: "allowed.test" })]);
  await source.put("vhosts/shop");
  for (const name of ["jobs", "jobs-busy", "other"]) await source.fill(name, "abc");
  await source.fill("jobs", "abc", "shop");
});

async function migrate(flags: readonly string[], { overview = {}, definitions = {} } = {}): Promise<string> {
  const server = createServer(async ({ url = "" }, response) => {
    const path = url.slice("/api/".length);
    const changes = { overview: { product_name: "RabbitMQ", ...overview }, definitions }[path];
    const body = await source.get(path);
    response.end(JSON.stringify(changes ? { ...body, ...changes } : body));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://admin:secret@127.0.0.1:${(server.address() as AddressInfo).port}`;
  const places = ["--amqp-url", `amqp://127.0.0.1:${source.gateway.port}`, "--data-dir", target.gateway.dataDir];
  return await runCommand(["migrate", url, ...flags, ...places]).catch(String);
}

const RUN = ["--run", "--until-empty"];

it.for<[string, string[], object]>([
  ["add --run", [], {}],
  ["has no vhost", [...RUN, "--vhost", "missing"], {}],
  ["has no upstream", [...RUN, "--own-upstreams", "missing"], {}],
  ["the pattern is empty", [...RUN, "--queues="], {}],
  [" 0 definitions to import", ["--skip-definitions"], {}],
  ["is a gateway", RUN, { overview: { product_name: "amqp" } }],
  ["another broker answers", RUN, { overview: { cluster_name: "other" } }],
  ["definitions are refused", RUN, { definitions: { exchanges: [{ name: "odd", type: "unknown" }] } }],
])("a migration that says %j changes nothing", async ([output, flags, answers]) => {
  expect(await migrate(flags, answers)).toContain(output);
  expect(await target.get("queues")).toEqual([]);
});

it("moves the selected queues, one with consumers only by --force, and imports no guest, present user or remote shovel", async () => {
  const channel = await source.channel();
  await channel.prefetch(1);
  await new Promise((resolve) => channel.consume("jobs-busy", resolve));
  await target.put("users/present", { password: "own", tags: "" });
  const value = { "src-uri": source.gateway.url, "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "out" };
  const definitions = {
    users: ["guest", "present", "new"].map((name) => ({ name, password: "old", tags: ["monitoring"] })),
    permissions: [{ user: "present", vhost: "/", ...ALL_RIGHTS }],
    parameters: [{ component: "shovel", vhost: "/", name: "remote", value }],
  };
  const flags = [...RUN, "--queues", "^jobs", "--vhost", "/"];
  expect(await migrate(flags, { definitions })).toMatch(/exit 1$/);
  expect([await target.drain("jobs"), await source.drain("jobs"), await target.drain("jobs-busy")]).toEqual([
    "abc",
    "",
    "",
  ]);
  expect([await source.drain("other"), await source.drain("jobs", "shop")]).toEqual(["abc", "abc"]);
  expect(await target.get("users")).toMatchObject([{ name: "admin" }, { name: "new" }, { name: "present", tags: [] }]);
  expect([await target.get("users/present/permissions"), await target.get("shovels")]).toEqual([[], []]);
  // The consumer still holds the first message.
  expect(await migrate([...flags, "--force"])).toMatch(/exit 1$/);
  expect(await target.drain("jobs-busy")).toBe("bc");
});

it.for(["migrate", "backup", "restore", "export"])(
  "the help says that %s covers all virtual hosts by default",
  (name) => {
    const commands = program().commands.flatMap((each) => [each, ...each.commands]);
    const command = commands.find((each) => each.name() === name);
    expect(command?.helpInformation().replace(/\s+/g, " ")).toContain("(default: all virtual hosts)");
  },
);
