// DefaultAzureCredential of @azure/identity, unchanged, with nothing but the variables that the gateway logs.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, it } from "vitest";
import { IDENTITY_ROUTE } from "../../harness/door-routes.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../../harness/gateways/booted.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";

const ENV = { AMQP_SERVICEBUS_DEVELOPMENT_IDENTITY: "1", AMQP_TLS_PORT: "0", AMQP_SERVICEBUS_ADMIN_PORT: "none" };
const ADMIN = { AMQP_USER: "admin:secret" };
const PROGRAM = `
import { DefaultAzureCredential } from "@azure/identity";
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
const [namespace, credential, options] = [process.argv[1], new DefaultAzureCredential(), { retryOptions: { maxRetries: 0 } }];
await new ServiceBusAdministrationClient(namespace, credential, options).createQueue("orders");
const client = new ServiceBusClient(namespace, credential, options);
await client.createSender("orders").sendMessages({ body: "hello" });
console.log((await client.createReceiver("orders").receiveMessages(1))[0].body);
await client.close();
`;

let gateway: BootedGateway;

beforeAll(async () => {
  gateway = await bootGateway({ env: { ...ENV, ...ADMIN }, dataDir: temporaryFolder("identity") });
});

function announced({ lines }: BootedGateway): { readonly namespace: string; readonly env: Record<string, string> } {
  const line = lines.find(({ msg }) => msg.startsWith("DefaultAzureCredential"));
  const assignments = [...(line?.msg ?? "").matchAll(/([A-Z_]+)=(\S+)/g)].map(([, name, value]) => [name, value]);
  return { namespace: String(line?.namespace), env: Object.fromEntries(assignments) };
}

it("administers, sends and receives", async () => {
  const { namespace, env } = announced(gateway);
  // Without exactly these, the library would ask Azure's metadata address and other hosts. So nothing is inherited
  // either.
  expect(env).toEqual({
    AZURE_TOKEN_CREDENTIALS: "ManagedIdentityCredential",
    IDENTITY_ENDPOINT: `http://localhost:${gateway.port}/msi/token`,
    IDENTITY_HEADER: expect.stringMatching(/^[0-9a-f]{32}$/),
    NODE_EXTRA_CA_CERTS: join(gateway.dataDir, "tls", "ca.pem"),
    SSL_CERT_FILE: join(gateway.dataDir, "tls", "ca.pem"),
  });
  expect(namespace).toBe(`localhost:${gateway.tlsPort}`);
  const options = { env, cwd: import.meta.dirname, timeout: PATIENCE };
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["--input-type=module", "-e", PROGRAM, namespace],
    options,
  );
  expect(stdout).toBe("hello\n");
});

it("tells Go and Python a namespace without a port", () => {
  const line = gateway.lines.find(({ msg }) => msg.startsWith("DefaultAzureCredential"))?.msg;
  const [endpoint, ca] = [`localhost:${gateway.tlsPort}`, join(gateway.dataDir, "tls", "ca.pem")];
  expect(line).toContain(`in Go localhost, with CustomEndpoint "${endpoint}"`);
  expect(line).toContain(`in Python localhost, with custom_endpoint_address "sb://${endpoint}"`);
  expect(line).toContain(`connection_verify "${ca}"`);
});

it("issues tokens only for the secret and for Service Bus, and accepts them after a restart", async () => {
  const { IDENTITY_HEADER: secret = "" } = announced(gateway).env;
  const ask = (port: number, header?: string, resource = "https://servicebus.azure.net/"): Promise<Response> =>
    fetch(`http://127.0.0.1:${port}${IDENTITY_ROUTE}?resource=${resource}`, {
      headers: header === undefined ? {} : { "X-IDENTITY-HEADER": header },
    });
  for (const wrong of [undefined, "wrong"]) expect((await ask(gateway.port, wrong)).status).toBe(401);
  expect((await ask(gateway.port, secret, "https://vault.azure.net")).status).toBe(400);
  const { access_token: token } = (await (await ask(gateway.port, secret)).json()) as { access_token: string };
  const list = async ({ port }: BootedGateway): Promise<number> =>
    (await fetch(`http://127.0.0.1:${port}/$Resources/Queues`, { headers: { Authorization: `Bearer ${token}` } }))
      .status;
  await gateway.stop();
  const restarted = await bootGateway({ env: { ...ENV, ...ADMIN }, dataDir: gateway.dataDir });
  expect([announced(restarted).env.IDENTITY_HEADER, await list(restarted)]).toEqual([secret, 200]);
  await restarted.stop();
  const without = await bootGateway({ env: { AMQP_SERVICEBUS: "1", ...ADMIN }, dataDir: gateway.dataDir });
  expect([(await ask(without.port, secret)).status, await list(without)]).toEqual([401, 401]);
});

it.each([
  [{ AMQP_HOST: "0.0.0.0", AMQP_ALLOW_ANONYMOUS: "1" }, "works only on a loopback address"],
  [{ AMQP_TRUSTED_PROXIES: "127.0.0.1" }, "cannot be combined with AMQP_TRUSTED_PROXIES"],
  [{ AMQP_JWT_JWKS: "keys.json" }, "cannot be combined with AMQP_JWT_JWKS"],
])("is refused with %o", async (env, text) => {
  expect(await refusalToBoot({ env: { ...ENV, ...env } })).toContain(text);
});
