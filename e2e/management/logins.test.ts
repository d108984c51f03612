// Who may manage what: the same users as over AMQP, by passwords of NATS and by tokens.
import { connect } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { AUDIENCE, ISSUER, KeyServer, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { app, consumer, DocumentedNats, umbrella } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";

const args = ["--management-port", "0"];

afterAll(releaseAll);

describe("users of NATS", () => {
  let url: string;
  let port: number;
  const as = ({ user, password }: typeof app): Http => new Http(url, `${user}:${password}`);
  const namesOf = async (http: Http): Promise<string[]> =>
    (await http.get("queues?columns=name")).map(({ name }: { readonly name: string }) => name);

  beforeAll(async () => {
    const { env } = await DocumentedNats.start();
    const gateway = await bootGateway({ env, args });
    port = gateway.port;
    url = managementUrl(gateway);
  });

  it("see and change what is their account's, as far as NATS lets them", async () => {
    expect(await as(app).ask("PUT", "queues/%2F/invoices", {})).toMatchObject({ status: 201 });
    expect(await namesOf(as(app))).toEqual(["invoices"]);
    expect(await namesOf(as(umbrella))).toEqual([]);
    const message = { routing_key: "invoices", payload: "x" };
    const refused = await as(consumer).ask("POST", "exchanges/%2F/amq.default/publish", message);
    expect(refused).toMatchObject({ status: 403 });
    expect((await as(app).get("queues/%2F/invoices")).messages).toBe(0);
  });

  it("move messages only if they may publish, and see their own account's storage and history", async () => {
    for (const queue of ["invoices", "parked"]) await as(app).ask("PUT", `queues/%2F/${queue}`, {});
    await as(app).ask("POST", "exchanges/%2F/amq.default/publish", { routing_key: "invoices", payload: "x" });
    const move = ["POST", "queues/%2F/invoices/move", { to_queue: "parked" }] as const;
    expect(await as(consumer).ask(...move)).toMatchObject({ status: 403 });
    expect((await as(app).ask(...move)).body).toMatchObject({ moved: 1 });
    expect(await as(app).get("queues/%2F/parked/history")).not.toEqual([]);
    await as(umbrella).ask("PUT", "queues/%2F/parked", {});
    expect((await as(umbrella).get("queues/%2F/parked/history")).at(-1)).toMatchObject({ ready: 0 });
    expect(await as(umbrella).get("storage")).toMatchObject([{ name: "AMQP", messages: 0 }, { name: "KV_amqp" }]);
    expect(await as(umbrella).ask("GET", "check")).toMatchObject({ status: 403 });
  });

  it("close their own connections, and not those of others", async () => {
    const connection = await connect(`amqp://${app.user}:${app.password}@127.0.0.1:${port}`);
    connection.on("error", () => undefined);
    const closed = new Promise((resolve) => connection.once("close", resolve));
    const [{ name }] = await as(consumer).get("connections");
    const path = `connections/${encodeURIComponent(name)}`;
    const refused = await as(consumer).ask("DELETE", path);
    expect(refused).toMatchObject({ status: 403, body: { reason: expect.stringContaining("log in as that user") } });
    expect(await as(app).ask("DELETE", path)).toMatchObject({ status: 204 });
    await closed;
  });

  it("are asked for, and refused with a wrong password", async () => {
    const asked = await fetch(`${url}/api/auth`);
    expect(await asked.json()).toEqual({ mode: "nats" });
    expect(await as({ ...app, password: "guess" }).ask("GET", "overview")).toMatchObject({ status: 401 });
    expect(await as({ user: "", password: "" }).ask("GET", "overview")).toMatchObject({ status: 401 });
  });
});

describe("tokens", () => {
  it("are passwords or bearer tokens, until they expire", async () => {
    const key = await signing("one");
    const keys = await KeyServer.start(key.jwk);
    const issuer = { AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
    const env = { NATS_URL: (await startNats()).url, AMQP_AUTH: "jwt", AMQP_LOGIN_DELAY: "0", ...issuer };
    const url = managementUrl(await bootGateway({ env, args }));
    const valid = await token(key, { org: "acme" });
    expect(await new Http(url, `ada:${valid}`).ask("PUT", "queues/%2F/invoices", {})).toMatchObject({ status: 201 });
    const authorization = `Bearer ${valid}`;
    expect(await new Http(url).ask("GET", "queues/%2F/invoices", undefined, { authorization })).toMatchObject({
      status: 200,
    });
    const other = new Http(url, `ada:${await token(key, { org: "other" })}`);
    expect(await other.ask("GET", "queues/%2F/invoices")).toMatchObject({ status: 404 });
    expect(await other.ask("GET", "storage")).toMatchObject({ status: 403 });
    expect(await other.ask("GET", "check")).toMatchObject({ status: 403 });
    expect(await new Http(url, "ada:guess").ask("GET", "overview")).toMatchObject({ status: 401 });
    const expires = Math.floor(Date.now() / 1000) + 5;
    const short = new Http(url, `ada:${await token(key, { org: "acme", exp: expires })}`);
    await expect.poll(async () => (await short.ask("GET", "whoami")).status).toBe(401);
    await keys.stop();
  });
});
