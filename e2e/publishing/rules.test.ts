// One table of the rules for a publish, against every way in.
import { beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { APP, type Feature, type Site, send10, startShovel, storeIn, type TestMessage, WAYS } from "./ways.ts";

const MAX_BODY_BYTES = 10_000;
const QUEUES = ["a", "b", "secret"] as const;

/** Each queue is bound to a topic exchange by its name. The user may not publish with the key of `secret`. */
type Names = Readonly<Record<(typeof QUEUES)[number] | "exchange", string>>;
/** The queues that get the message, or its refusal. */
type Expected = readonly string[] | RegExp;

interface Rule {
  readonly rule: string;
  readonly needs?: Feature;
  readonly change: (names: Names) => Partial<TestMessage>;
  readonly client: Expected;
  readonly shovel: Expected;
  readonly stored: Expected;
  /** Where the migration differs from a move. */
  readonly migration?: Expected;
}

const RULES: readonly Rule[] = [
  {
    rule: "CC",
    change: ({ a, b }) => ({ headers: { CC: [b, a, b] } }),
    client: ["a", "b"],
    shovel: ["a", "b"],
    stored: ["a"],
  },
  {
    rule: "BCC",
    needs: "0-9-1",
    change: ({ b }) => ({ headers: { BCC: [b] } }),
    client: ["a", "b"],
    shovel: ["a", "b"],
    stored: ["a with BCC"],
  },
  {
    rule: "only CC is bound",
    change: ({ b }) => ({ key: "unbound", headers: { CC: [b] } }),
    client: ["b"],
    shovel: ["b"],
    stored: /no queue|does not exist/,
  },
  {
    rule: "CC is no list",
    change: ({ b }) => ({ headers: { CC: b } }),
    client: /CC|x-cc/,
    shovel: ["a"],
    stored: ["a"],
  },
  {
    rule: "a forbidden key",
    needs: "login",
    change: ({ secret }) => ({ key: secret }),
    client: /access to topic/,
    shovel: /access to topic/,
    stored: /access to topic/,
  },
  {
    rule: "a forbidden key in CC",
    needs: "login",
    change: ({ b, secret }) => ({ headers: { CC: [secret, b] } }),
    client: /access to topic/,
    shovel: ["a", "b"],
    stored: ["a"],
  },
  {
    rule: "the own user id",
    needs: "login",
    change: () => ({ userId: APP.user }),
    client: ["a"],
    shovel: ["a"],
    stored: ["a"],
  },
  {
    rule: "another user's id",
    needs: "login",
    change: () => ({ userId: "guest" }),
    client: /user_id/,
    shovel: /user_id/,
    stored: ["a"],
  },
  {
    rule: "an invalid expiration",
    needs: "0-9-1",
    change: () => ({ expiration: "soon" }),
    client: /expiration/,
    shovel: /expiration/,
    stored: ["a"],
    migration: /expiration/,
  },
  {
    rule: "a body above the port's limit",
    change: () => ({ body: "x".repeat(MAX_BODY_BYTES + 1) }),
    client: /10000/,
    shovel: ["a"],
    stored: ["a"],
  },
];

let site: Site;
let declared = 0;

beforeAll(async () => {
  const env = {
    AMQP_PROFILE: "rabbitmq",
    AMQP_USER: "guest:guest",
    AMQP_MAX_MESSAGE_SIZE: `${MAX_BODY_BYTES}`,
    NATS_URL: (await startNats()).url,
  };
  const gateway = await bootGateway({ env, args: ["--management-port", "0"] });
  site = { gateway, env, http: new Http(managementUrl(gateway)) };
  await site.http.ask("PUT", `users/${APP.user}`, { password: APP.password, tags: "management" });
  await site.http.ask("PUT", `permissions/%2F/${APP.user}`, { configure: ".*", write: ".*", read: ".*" });
});

async function declare(): Promise<Names> {
  const exchange = `x${++declared}`;
  const names = { exchange, a: `${exchange}-a`, b: `${exchange}-b`, secret: `${exchange}-secret` };
  await site.http.ask("PUT", `exchanges/%2F/${exchange}`, { type: "topic" });
  await site.http.ask("PUT", `topic-permissions/%2F/${APP.user}`, { exchange, write: "(-a|-b|unbound)$", read: ".*" });
  for (const queue of QUEUES) {
    await site.http.ask("PUT", `queues/%2F/${names[queue]}`, { durable: true });
    await site.http.ask("POST", `bindings/%2F/e/${exchange}/q/${names[queue]}`, { routing_key: names[queue] });
  }
  return names;
}

/** Names the queue of each stored copy. */
async function copiesIn(names: Names): Promise<string[]> {
  const copies: string[] = [];
  for (const queue of QUEUES) {
    const { body } = await site.http.ask("POST", `queues/%2F/${names[queue]}/get`, {
      count: 9,
      ackmode: "ack_requeue_false",
    });
    for (const { properties } of Array.isArray(body) ? body : [])
      copies.push(properties.headers?.BCC === undefined ? queue : `${queue} with BCC`);
  }
  return copies;
}

async function countsOf(path: string): Promise<{ published: number; unroutable: number }> {
  const {
    publish,
    publish_in,
    drop_unroutable = 0,
    return_unroutable = 0,
  } = (await site.http.get(path)).message_stats ?? {};
  return { published: publish_in ?? publish ?? 0, unroutable: drop_unroutable + return_unroutable };
}

describe.each(Object.entries(WAYS))("%s", (name, { column, lacks = [], send }) => {
  it.for(RULES.filter(({ needs }) => needs === undefined || !lacks.includes(needs)))("$rule", async (rule) => {
    const names = await declare();
    const expected = (name === "the migration" && rule.migration) || rule[column];
    const refusal = await send(site, { exchange: names.exchange, key: names.a, body: "m", ...rule.change(names) });
    expect({ refusal, copies: await copiesIn(names) }).toEqual(
      expected instanceof RegExp ? { refusal: expect.stringMatching(expected), copies: [] } : { copies: expected },
    );
  });

  if (lacks.includes("counters")) return;
  it(column === "stored" ? "counts nothing" : "counts at the exchange", async () => {
    const [routed, unbound] = [await declare(), await declare()];
    await send(site, { exchange: routed.exchange, key: routed.a, body: "m" });
    await send(site, { exchange: unbound.exchange, key: "unbound", body: "m" });
    const count = column === "stored" ? 0 : 1;
    await expect.poll(() => countsOf(`exchanges/%2F/${routed.exchange}`)).toEqual({ published: count, unroutable: 0 });
    await expect
      .poll(() => countsOf(`exchanges/%2F/${unbound.exchange}`))
      .toEqual({ published: count, unroutable: count });
  });
});

it("the overview counts what the exchanges have counted", async () => {
  const { exchange } = await declare();
  for (const way of ["HTTP", "a shovel"]) await WAYS[way]?.send(site, { exchange, key: "unbound", body: "m" });
  await expect.poll(() => countsOf(`exchanges/%2F/${exchange}`)).toEqual({ published: 2, unroutable: 2 });
  const total = { published: 0, unroutable: 0 };
  for (let number = 1; number <= declared; number++) {
    const { published, unroutable } = await countsOf(`exchanges/%2F/x${number}`);
    total.published += published;
    total.unroutable += unroutable;
  }
  await expect.poll(() => countsOf("overview")).toEqual(total);
});

it("a transaction that is rolled back counts nothing", async () => {
  const { exchange, a } = await declare();
  for (const end of ["rollback", "commit"] as const) await send10(site, { exchange, key: a, body: "m" }, end);
  await expect.poll(() => countsOf(`exchanges/%2F/${exchange}`)).toEqual({ published: 1, unroutable: 0 });
});

describe("a shovel into a queue", () => {
  it("does not let a CC copy stand in for its missing destination", async () => {
    const names = await declare();
    const read = await startShovel(site, "orphaned", { "dest-queue": names.a, "reconnect-delay": 600 });
    await storeIn(site, "orphaned", {});
    await expect.poll(read).toMatchObject({ forwarded: 1 });
    await site.http.ask("DELETE", `queues/%2F/${names.a}`);
    await storeIn(site, "orphaned", { headers: { CC: [names.b] } });
    await expect.poll(read).toMatchObject({ forwarded: 1, reason: expect.stringContaining("does not exist") });
    expect(await copiesIn(names)).toEqual([]);
  });

  it("does not copy a message into the source of a shovel that would copy it back", async () => {
    const names = await declare();
    for (const [source, destination] of Object.entries({ ping: names.a, pong: names.b })) {
      await startShovel(site, source, { "dest-queue": destination });
      await expect.poll(() => site.http.get(`queues/%2F/${source}`)).toMatchObject({ consumers: 1 });
    }
    await storeIn(site, "ping", { headers: { CC: ["ping", "pong"] } });
    await expect.poll(() => site.http.get(`queues/%2F/${names.a}`)).not.toMatchObject({ messages: 0 });
    for (const source of ["ping", "pong"]) await site.http.ask("DELETE", `parameters/shovel/%2F/${source}`);
    expect(await site.http.get("queues/%2F/pong")).toMatchObject({ messages: 0 });
    expect(await copiesIn(names)).toEqual(["a"]);
  });

  it("does not copy a message back into its source", async () => {
    const names = await declare();
    await storeIn(site, "looping", { headers: { CC: ["looping", names.b] } });
    await startShovel(site, "looping", { "dest-queue": names.a });
    await expect.poll(() => site.http.get("queues/%2F/looping")).toMatchObject({ consumers: 1, messages: 0 });
    expect(await copiesIn(names)).toEqual(["a", "b"]);
  });
});
