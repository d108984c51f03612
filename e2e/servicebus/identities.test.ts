// @azure/service-bus, unchanged, with tokens of an identity provider as Microsoft Entra is one: over TLS, since it
// takes no other way.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { encodeMessage } from "@amqp/codec10";
import type { Sender } from "@amqp/engine10";
import { afterAll, beforeAll, expect, it } from "vitest";
import { AUDIENCE, ISSUER, now, type Signing, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { refusalToBoot } from "../harness/gateways/booted.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";
import { connect, connectionString, entityFile, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const SHOP = "7d3a4c1e-0000-4000-8000-5a1b2c3d4e5f";

let issuer: Signing;
let env: Readonly<Record<string, string>>;
let folder: string;

beforeAll(async () => {
  issuer = await signing("one", "RS256");
  const files = temporaryFolder("amqp-identities");
  const [keys, rights] = [join(files, "jwks.json"), join(files, "keys.json")];
  writeFileSync(keys, JSON.stringify({ keys: [issuer.jwk] }));
  const shared = { key: "a long text", rights: ["Listen", "Send", "Manage"] };
  writeFileSync(rights, JSON.stringify({ RootManageSharedAccessKey: shared, [SHOP]: { rights: ["Send"] } }));
  env = { AMQP_JWT_JWKS: keys, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE, AMQP_SERVICEBUS_KEYS: rights };
  // Beneath e2e, where the SDK is installed.
  folder = await mkdtemp(`${fileURLToPath(new URL("..", import.meta.url))}/.docs-`);
});
afterAll(async () => {
  await rm(folder, { recursive: true, force: true });
  await releaseAll();
});

const PROGRAM = `
import { ServiceBusClient } from "@azure/service-bus";
const { TOKEN: token, PORT: port } = process.env;
const credential = { getToken: async () => ({ token, expiresOnTimestamp: Date.now() + 3_600_000 }) };
const options = { customEndpointAddress: "sb://localhost:" + port, retryOptions: { maxRetries: 0 } };
const client = new ServiceBusClient("localhost", credential, options);
const attempt = async (work) => console.log(await work().then(() => "done", (error) => error.message));
await attempt(() => client.createSender("orders").sendMessages({ body: "from shop" }));
await attempt(() => client.createReceiver("orders").receiveMessages(1));
await client.close();
`;

it("an identity has only its own rights, and unknown ones have none", async ({ skip }) => {
  const reason = missingOpenssl();
  if (reason !== undefined) skip(reason);
  const authority = new Authority();
  const { cert, key } = authority.issue("gateway");
  const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" };
  const { port, tlsPort } = await startNamespace([{ Name: "orders" }], { env: { ...env, ...tls } });
  await writeFile(join(folder, "program.mjs"), PROGRAM);
  const run = async (claims: object): Promise<string[]> => {
    const own = { PORT: `${tlsPort}`, TOKEN: await token(issuer, { ...claims }), NODE_EXTRA_CA_CERTS: authority.ca };
    const options = { timeout: PATIENCE, env: { ...process.env, ...own } };
    const { stdout } = await promisify(execFile)(process.execPath, [join(folder, "program.mjs")], options);
    return stdout.trim().split("\n");
  };
  const [sent, received] = await run({ oid: SHOP });
  expect(sent).toBe("done");
  expect(received).toContain("lacks the right Listen");
  expect((await run({ oid: "another" }))[0]).toContain("has no rights here");
  expect((await run({ oid: SHOP, aud: "another" }))[0]).toContain("aud");
  const [message] = await connect(connectionString(port, "a long text")).createReceiver("orders").receiveMessages(1);
  expect(message?.body).toBe("from shop");
});

it("a link ends with the token that opened it", async () => {
  const { port } = await startNamespace([{ Name: "orders" }], { env });
  const send = async (life: number): Promise<{ readonly client: Transactor; readonly sender: Sender }> => {
    const value = await token(issuer, { oid: SHOP, exp: now() + life });
    const client = await Transactor.connect(port, (own) =>
      own.request("$cbs", {
        applicationProperties: [
          ["operation", "put-token"],
          ["type", "jwt"],
          ["name", `sb://127.0.0.1:${port}/orders`],
        ],
        body: { type: "amqp-value", value },
      }),
    );
    const sender = await client.sender("orders");
    const sent = client.sendOctets(sender, encodeMessage({ body: Buffer.from("in time") })).then(({ type }) => type);
    if ((await Promise.race([sent, client.ended(sender)])) === "accepted") return { client, sender };
    // A slow machine: the token had ended before the message was there.
    sent.catch(() => undefined);
    client.destroy();
    return await send(life * 2);
  };
  const { client, sender } = await send(3);
  expect(await client.ended(sender)).toMatchObject({ condition: "amqp:unauthorized-access" });
  client.destroy();
});

it("a gateway does not start with tokens but no identities, or with identities but no tokens", async () => {
  const entities = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]) };
  const fail = async (given: Readonly<Record<string, string | undefined>>): Promise<string> => {
    const own = Object.fromEntries(Object.entries({ ...entities, ...given }).filter(([, text]) => text !== undefined));
    return await refusalToBoot({ env: own as Record<string, string> });
  };
  expect(await fail({ ...env, AMQP_SERVICEBUS_KEYS: undefined })).toContain("gives no identity any rights");
  const { AMQP_SERVICEBUS_KEYS = "" } = env;
  expect(await fail({ AMQP_SERVICEBUS_KEYS })).toContain("set AMQP_JWT_JWKS");
  expect(await fail({ ...env, AMQP_JWT_ISSUER: undefined })).toContain("AMQP_JWT_ISSUER");
});
