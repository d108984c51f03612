// The namespaces in which a torture run can work: the configuration of NATS and gateways, and the clients' login.
// NATS permissions are read from the documentation, so a gateway that needs more than it documents fails the run.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AUDIENCE, ISSUER, now, signing, token } from "../../../packages/protocols/test/auth/issuer.ts";
import { documented } from "../../harness/nats/documented.ts";
import { app } from "../../harness/nats/documented-nats.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { GUEST, type Login } from "./actors/peer.ts";
import type { Setup } from "./setup.ts";

export const TENANT = "shop";
export const NEIGHBOUR = "neighbour";
const TOKEN_LIFETIME_SECONDS = 7 * 24 * 3_600;
const OBSERVER = { user: "observer", pass: "observer" };
const OBSERVER_ENTRY = `{ user: ${OBSERVER.user}, password: ${OBSERVER.pass} }`;

export interface Namespace {
  readonly login: Login;
  /** The login of another tenant on the same gateways. */
  readonly neighbour?: Login;
  /** Added to the gateways' environment. */
  readonly env: Readonly<Record<string, string>>;
  /** The prefix of its consumers and records, if it has one. */
  readonly tenant?: string;
  /** The tenant's stream, if it has its own. */
  readonly ownStream?: string;
  /** Configuration of nats-server, and an unrestricted login with which the test inspects the stream. */
  readonly nats?: { readonly conf: string; readonly login: typeof OBSERVER };
}

export async function createNamespace(kind: Setup["namespace"], hasServiceBus = false): Promise<Namespace> {
  switch (kind) {
    case "root":
      return { login: GUEST, env: {} };
    case "restricted-user": {
      const gateway = `{ user: gateway, password: gateway, ${deploymentPermissions(hasServiceBus)} }`;
      const conf = `accounts { BROKER { jetstream: enabled, users: [${OBSERVER_ENTRY}, ${gateway}] } }`;
      return { login: GUEST, env: { NATS_USER: "gateway", NATS_PASSWORD: "gateway" }, nats: { conf, login: OBSERVER } };
    }
    case "virtual-host":
      return {
        login: { ...GUEST, virtualHost: TENANT },
        neighbour: GUEST,
        env: { AMQP_VHOSTS: TENANT },
        tenant: TENANT,
      };
    case "jwt-tenant": {
      const key = await signing("torture");
      const loginOf = async (org: string): Promise<Login> => ({
        ...GUEST,
        password: await token(key, { org, exp: now() + TOKEN_LIFETIME_SECONDS }),
      });
      const keys = jsonFile(JSON.stringify({ keys: [key.jwk] }));
      const env = { AMQP_AUTH: "jwt", AMQP_JWT_JWKS: keys, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
      return { login: await loginOf(TENANT), neighbour: await loginOf(NEIGHBOUR), env, tenant: TENANT };
    }
    case "nats-account": {
      const file = documented("conf", "nats.conf");
      const conf = file.slice(file.indexOf("accounts {")).replace("users: [", `users: [ ${OBSERVER_ENTRY}`);
      const env = { AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: jsonFile(documented("json", "accounts.json")) };
      return { login: app, env, nats: { conf, login: OBSERVER } };
    }
  }
}

/** Gives a tenant, or a Service Bus namespace, a stream of its own. */
export function withOwnStream(namespace: Namespace, prefix = "AMQP_V"): Namespace {
  return { ...namespace, env: { ...namespace.env, AMQP_STREAM_PER_VHOST: "1" }, ownStream: `${prefix}_${TENANT}` };
}

function deploymentPermissions(hasServiceBus: boolean): string {
  const document = readFileSync(new URL("../../../docs/operators/deployment.md", import.meta.url), "utf8");
  const [block] = /^permissions \{.*?^\}/ms.exec(document) ?? [];
  if (block === undefined) throw new Error("docs/operators/deployment.md has no permissions block");
  if (!hasServiceBus) return block;
  const [, publish, subscribe] = /Service Bus.{0,60}to publish to(.*?)to subscribe to(.*?`)\.\s/s.exec(document) ?? [];
  if (publish === undefined || subscribe === undefined)
    throw new Error("docs/operators/deployment.md has no permissions for Service Bus");
  const subjects = (text: string): string => (text.match(/`.+?`/g) ?? []).join(", ").replaceAll("`", '"');
  return block
    .replace("publish: [", (start) => `${start}${subjects(publish)},`)
    .replace("subscribe: [", (start) => `${start}${subjects(subscribe)},`);
}

function jsonFile(text: string): string {
  const path = join(temporaryFolder("torture"), "file.json");
  writeFileSync(path, text);
  return path;
}
