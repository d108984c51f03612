/** The keys that close the embedded server's port when the gateway has logins or keys. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ignoreLateErrors } from "@amqp/jetstream/internal";
import { BootError } from "@amqp/util";
import { type NatsConnection, nkeyAuthenticator, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";

const SEED_FILE = "gateway.nk";
const CALLOUT_TIMEOUT_S = 5;
const CONNECT_TIMEOUT_MS = 5_000;

/** `seed` and `from` are both the path of the key's file. */
export type EmbeddedLogin =
  { readonly kind: "none" } | { readonly kind: "nkey"; readonly seed: string; readonly from: string };

/** The key that signs users' permissions. It is never stored. */
export function createIssuerSeed(): string {
  return Buffer.from(nkeys.createAccount().getSeed()).toString();
}

/** The login of the gateway and its commands. A server without users ignores it. */
export function embeddedLogin(dataDir: string): EmbeddedLogin {
  const file = join(dataDir, SEED_FILE);
  return existsSync(file) ? { kind: "nkey", seed: file, from: file } : { kind: "none" };
}

/** Connects to the server of that folder, with the gateway's key if the folder has one. @throws BootError */
export async function connectEmbedded(url: string, dataDir: string): Promise<NatsConnection> {
  const login = embeddedLogin(dataDir);
  try {
    const key = login.kind === "nkey" && { authenticator: nkeyAuthenticator(Buffer.from(readSeed(login.seed))) };
    const options = { servers: url, timeout: CONNECT_TIMEOUT_MS, name: "amqp-gateway probe", ...key };
    return ignoreLateErrors(await connect(options));
  } catch (cause) {
    const what = `the embedded nats-server at ${url} cannot be reached (${String(cause)})`;
    throw new BootError(what, login.kind === "nkey" ? `check the key in ${login.seed}` : "start again", { cause });
  }
}

/** Lines of the server's configuration. Creates the gateway's key at the first start. @throws BootError */
export function authorization(
  dataDir: string,
  issuerSeed: string,
  application?: { readonly user: string; readonly pass: string },
): readonly string[] {
  const gateway = gatewayKey(join(dataDir, SEED_FILE));
  const [users, names] = [[`{ nkey: "${gateway}" }`], [`"${gateway}"`]];
  if (application !== undefined) {
    const { user, pass } = application;
    if (![user, pass].every((text) => /^[\w-]+$/.test(text)))
      throw new BootError("the option applicationLogin may contain only A-Z, a-z, 0-9, _ and -");
    users.push(`{ user: "${user}", password: "${pass}" }`);
    names.push(`"${user}"`);
  }
  return [
    "authorization {",
    `  timeout: ${CALLOUT_TIMEOUT_S}`,
    `  users: [${users.join(", ")}]`,
    `  auth_callout { issuer: "${publicKey(issuerSeed)}", auth_users: [${names.join(", ")}] }`,
    "}",
  ];
}

function gatewayKey(file: string): string {
  try {
    if (!existsSync(file)) {
      writeFileSync(`${file}.new`, nkeys.createUser().getSeed(), { mode: 0o600, flush: true });
      renameSync(`${file}.new`, file);
    }
    return publicKey(readSeed(file));
  } catch (error) {
    throw new BootError(`the key in ${file} cannot be used (${String(error)})`, "delete the file to get a new key");
  }
}

function readSeed(file: string): string {
  return readFileSync(file, "utf8").trim();
}

function publicKey(seed: string): string {
  return nkeys.fromSeed(Buffer.from(seed)).getPublicKey();
}
