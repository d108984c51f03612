// The status of every released management route for every tag, as release fc185288 answered it. A change of
// route-statuses.txt is a change of somebody's rights.
import { readFileSync } from "node:fs";
import { connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

const VHOST = "the-vhost";
const TAGS = ["none", "management", "policymaker", "monitoring", "administrator"];
/** The patterns of a user's permission in the virtual host. */
const ACCESS = { outside: undefined, rightless: "^$", entitled: ".*" };
const USERS = TAGS.flatMap((tag) =>
  Object.entries(ACCESS).map(([access, pattern]) => ({ name: `${tag}-${access}`, tag, pattern })),
);

const POLICY = { pattern: "^none$", "apply-to": "queues", definition: { "max-length": 9 } };
const SHOVEL = {
  "src-uri": `amqp:///${VHOST}`,
  "src-queue": "from",
  "dest-uri": `amqp:///${VHOST}`,
  "dest-queue": "to",
};
const RIGHTS = { configure: ".*", write: ".*", read: ".*" };
const named = { vhost: VHOST, name: "x" };
const DEFINITIONS = {
  vhosts: [{ name: VHOST, limits: { "max-connections": 99 } }],
  users: [{ name: "x", password: "p" }, ...USERS.map(({ name, tag }) => ({ name, password: "p", tags: [tag] }))],
  permissions: [{ name: "x", pattern: ".*" }, ...USERS].flatMap(({ name, pattern }) =>
    pattern ? { user: name, vhost: VHOST, configure: pattern, write: pattern, read: pattern } : [],
  ),
  topic_permissions: [{ user: "x", vhost: VHOST, exchange: "x", ...RIGHTS }],
  queues: [named],
  exchanges: [named],
  bindings: ["queue", "exchange"].map((type) => ({
    vhost: VHOST,
    source: "x",
    destination: "x",
    destination_type: type,
    routing_key: "x",
  })),
  policies: [{ ...named, ...POLICY }],
  parameters: [
    { ...named, component: "operator_policy", value: POLICY },
    { ...named, component: "shovel", value: SHOVEL },
  ],
  global_parameters: [{ name: "x", value: 1 }],
};

/** A valid body: that of the first pattern that matches the route. */
const BODIES: readonly (readonly [RegExp, object])[] = [
  [/policies/, POLICY],
  [/ parameters/, { value: SHOVEL }],
  [/limits|global/, { value: 99 }],
  [/permissions/, { exchange: "x", ...RIGHTS }],
  [/bulk-delete/, { users: ["nobody"] }],
  [/users/, { password: "p" }],
  [/cluster-name/, { name: "x" }],
  [/definitions/, { queues: [] }],
  [/publish/, { routing_key: "none", payload: "" }],
  [/send/, { payload: "" }],
  [/repair/, { sequence: 99_999 }],
  [/rules/, { filter: "1=1" }],
  [/^P/, {}],
];

function pathOf(pattern: string): string {
  return pattern
    .replace(/^parameters\/\*/, "parameters/shovel")
    .replace(/(?<=limits\/\*\/)\*/, "max-connections")
    .replace(/^(?!user|servicebus|connections|channels|nodes|health|global|feature)([^*]+)\*/, `$1${VHOST}`)
    .replaceAll("*", "x");
}

it("answers every route for every tag as the release did", async () => {
  const gateway = await bootGateway({
    env: { AMQP_USER: "admin:secret-1" },
    args: ["--profile", "rabbitmq", "--servicebus", "--management-port", "0"],
  });
  const admin = new Http(managementUrl(gateway), "admin:secret-1");
  const restore = async (): Promise<void> => {
    expect(await admin.ask("POST", "definitions", DEFINITIONS)).toMatchObject({ status: 204, body: undefined });
    await admin.ask("PUT", "servicebus/x", {});
  };
  await restore();
  const client = await connect(`amqp://admin:secret-1@127.0.0.1:${gateway.port}/${VHOST}`);
  await (await client.createChannel()).consume("x", () => undefined);
  await expect.poll(() => admin.get("consumers")).toContainEqual(expect.objectContaining({ queue: named }));

  const routes = readFileSync(new URL("route-statuses.txt", import.meta.url), "utf8").match(/^[A-Z]+ \S+/gm) ?? [];
  const lines = [
    `Tags: ${TAGS.join(" | ")}. For each: ${Object.keys(ACCESS).join(", ")}. +: the answer shows the virtual host.`,
  ];
  for (const method of ["GET", "PUT", "POST", "DELETE"]) {
    if (method === "PUT") await client.close();
    for (const route of routes.filter((each) => each.startsWith(method))) {
      const body = method.startsWith("P") ? BODIES.find(([pattern]) => pattern.test(route))?.[1] : undefined;
      let line = route.padEnd(46);
      for (const { name, pattern } of USERS) {
        const reply = await new Http(admin.url, `${name}:p`).ask(method, pathOf(route.slice(method.length + 1)), body);
        const isShown =
          reply.status === 200 && !/overview|storage|check/.test(route) && JSON.stringify(reply.body).includes(VHOST);
        line += `${pattern === undefined ? "| " : ""}${reply.status}${isShown ? "+" : " "} `;
        if (method === "DELETE" && reply.status === 204) await restore();
      }
      lines.push(line.trimEnd());
    }
  }
  await expect(`${lines.join("\n")}\n`).toMatchFileSnapshot("route-statuses.txt");
});
