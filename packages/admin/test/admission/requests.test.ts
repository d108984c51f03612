// The tags, the size and the address with which an HTTP request is admitted.
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { MANAGEMENT_ROUTES } from "@amqp/harness/door-routes.ts";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { clientAddress } from "../../src/http/client-address.ts";
import { authorize } from "../../src/http/management/access.ts";
import { readJson } from "../../src/http/management/admission.ts";
import { findRoute } from "../../src/http/management/routes/routes.ts";

const TAGS = ["management", "policymaker", "monitoring", "administrator"];

function outcomeOf(name: string, tag: string): "refused" | "own rights" | "all rights" {
  const [method = "", path = ""] = name.split(" ");
  const { access } = findRoute(method, path).route;
  const session = {
    record: { tags: [tag], permissions: "all" as const, revokedVhosts: undefined, scopes: undefined },
    unrestricted: fake<object>({}),
  };
  try {
    const granted = authorize(
      access,
      fake({ session, peer: "127.0.0.1:1", vhost: undefined }),
      fake({ auth: "users", broker: { serviceBus: {} } }),
    );
    return granted === session.unrestricted ? "all rights" : "own rights";
  } catch (error) {
    if (error instanceof TypeError) throw error;
    return "refused";
  }
}

it.for([
  ["management", TAGS],
  ["policymaker", ["policymaker", "administrator"]],
  ["monitoring", ["monitoring", "administrator"]],
  ["administrator", ["administrator"]],
] as const)("the routes for the tag %s admit only %j", ([needed, admitted]) => {
  expect.hasAssertions();
  for (const name of MANAGEMENT_ROUTES[`the tag ${needed}`] ?? []) {
    let expected: readonly string[] = admitted;
    // Users may close their own connections, and monitors see mutes and shovels.
    if (name.startsWith("DELETE connections")) expected = TAGS;
    if (/^GET (mutes|shovels)/.test(name)) expected = ["policymaker", "monitoring", "administrator"];
    expect(
      [...TAGS, "impersonator"].filter((tag) => outcomeOf(name, tag) !== "refused"),
      name,
    ).toEqual(expected);
    expect(outcomeOf(name, "management"), name).not.toBe("all rights");
  }
});

it.for(TAGS)("the tag %s adds no right to change a queue or exchange", (tag) => {
  expect.hasAssertions();
  for (const name of MANAGEMENT_ROUTES["a right on the queue or exchange"] ?? [])
    if (!name.startsWith("GET")) expect(outcomeOf(name, tag), name).toBe("own rights");
});

const LIMIT = 128 * 1024;
const item = (bytes: number): string => `{"a":"${"x".repeat(bytes - 8)}"}`;

it.for([
  ["an item at the limit", undefined, item(LIMIT), { "content-length": `${LIMIT}` }, "fulfilled"],
  ["a larger item", undefined, item(LIMIT + 1), {}, "rejected"],
  ["an item that is announced as larger", undefined, "{}", { "content-length": `${LIMIT + 1}` }, "rejected"],
  ["a large payload", "message", item(LIMIT + 1), {}, "fulfilled"],
  ["large properties", "message", `{"a":"\\"","b":[${"0,".repeat(LIMIT / 2)}0]}`, {}, "rejected"],
  ["a definition at the limit", "definitions", `{"queues":[${item(LIMIT)}]}`, {}, "fulfilled"],
  ["a larger definition", "definitions", `{"queues":[${item(LIMIT + 1)}]}`, {}, "rejected"],
] as const)("a body with %s", async ([, carries, text, headers, expected]) => {
  const request = Object.assign(Readable.from([Buffer.from(text)]), { headers });
  const [{ status }] = await Promise.allSettled([readJson(fake({ carries }), request as IncomingMessage, 60_000)]);
  expect(status).toBe(expected);
});

it.for([
  ["127.0.0.1:5", {}, "127.0.0.1:5"],
  ["127.0.0.1:5", { "x-forwarded-for": "localhost, [::1]:2" }, "127.0.0.1:5"],
  ["127.0.0.1:5", { "x-forwarded-for": "192.0.2.1, 192.0.2.2, 127.0.0.1" }, "192.0.2.2:5"],
  ["127.0.0.1:5", { "x-real-ip": "192.0.2.1" }, "192.0.2.1:5"],
  ["127.0.0.1:5", { forwarded: 'For="192.0.2.1:7";proto=http' }, "192.0.2.1:5"],
  ["127.0.0.1:5", { forwarded: "for=_hidden" }, "unknown:5"],
  ["192.0.2.1:5", { "x-forwarded-for": "192.0.2.2" }, "192.0.2.1:5"],
] as const)("the peer %s with %j is the client %s", ([peer, headers, client]) => {
  expect(clientAddress(peer, headers)).toBe(client);
});

it.for([true, false])("a client without a stored user reaches Service Bus only if it needs no key: %s", (isOpen) => {
  const api = { broker: { serviceBus: { isOpenTo: () => isOpen } } };
  for (const method of ["GET", "DELETE"]) {
    const denial = findRoute(method, "servicebus/orders").route.access.denial?.(
      fake({ session: { record: undefined }, peer: "" }),
      fake(api),
    );
    expect(denial === undefined).toBe(isOpen);
  }
});

it.for(["jwt", "nats"] as const)("a tenant of the mode %s cannot create a shovel", async (auth) => {
  const { route, params } = findRoute("PUT", "parameters/shovel/shop/copy");
  await expect(
    route.run(
      fake({ ...params, signal: new AbortController().signal, session: {}, body: {} }),
      fake({ auth, broker: {} }),
    ),
  ).rejects.toThrow("there are no shovels");
});
