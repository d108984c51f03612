/**
 * A managed identity for development. It answers as the token endpoint of Azure App Service does, which
 * `DefaultAzureCredential` finds by two variables in every language. Its key is kept in a folder, so that restarts and
 * workers accept the same tokens.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  timingSafeEqual,
} from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import type { ServiceBusTokens } from "@amqp/broker";
import { BootError, makeFolder, writeOnce } from "@amqp/util";
import { targetOf } from "../target.ts";

const TOKEN_PATH = "/msi/token";
const ISSUER = "amqp-gateway";
const IDENTITY = "development";
const AUDIENCE = "https://servicebus.azure.net";
const TOKEN_LIFETIME_SECONDS = 3_600;

export class ManagedIdentity {
  /** The broker's rules for the identity's tokens. */
  readonly tokens: ServiceBusTokens;
  readonly #key: KeyObject;
  /** Web pages and other users of this machine do not know it. */
  readonly #secret: string;

  private constructor(pem: string, keySetFile: string) {
    this.#key = createPrivateKey(pem);
    this.#secret = digest(pem).toString("hex").slice(0, 32);
    this.tokens = {
      keys: keySetFile,
      issuer: ISSUER,
      audience: [AUDIENCE],
      algorithms: ["ES256"],
      identities: [{ id: IDENTITY, rights: ["Listen", "Send", "Manage"] }],
    };
  }

  /** Creates the key at the first use. @throws BootError */
  static async open(folder: string): Promise<ManagedIdentity> {
    try {
      makeFolder(folder, 0o700);
      const keyFile = join(folder, "key.pem");
      const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
      await writeOnce(keyFile, privateKey.export({ type: "pkcs8", format: "pem" }).toString());
      const pem = await readFile(keyFile, "utf8");
      const keySet = JSON.stringify({ keys: [createPublicKey(pem).export({ format: "jwk" })] });
      // Named by its content, so that a new key never meets the key set of an old one.
      const keySetFile = join(folder, `jwks-${digest(keySet).toString("hex").slice(0, 8)}.json`);
      await writeOnce(keySetFile, keySet);
      return new ManagedIdentity(pem, keySetFile);
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      const remedy = `let this user write to ${folder}, or delete it`;
      throw new BootError(`cannot create the development identity (${why})`, remedy, { cause: error });
    }
  }

  /** The variables that lead an application to this identity and to no other. `origin`: the gateway's, as a URL. */
  variables(origin: string): Readonly<Record<string, string>> {
    return {
      AZURE_TOKEN_CREDENTIALS: "ManagedIdentityCredential",
      IDENTITY_ENDPOINT: origin + TOKEN_PATH,
      IDENTITY_HEADER: this.#secret,
    };
  }

  /** A queue may have the same path, but a request for a queue carries a token. */
  isAsked(request: IncomingMessage): boolean {
    return request.headers.authorization === undefined && targetOf(request)?.pathname.replace(/\/$/, "") === TOKEN_PATH;
  }

  answer(request: IncomingMessage, response: ServerResponse): void {
    request.resume();
    const [status, body] = this.#issue(request);
    response.writeHead(status, { "Content-Type": "application/json", "Cache-Control": "no-store" });
    response.end(JSON.stringify(body));
  }

  #issue(request: IncomingMessage): readonly [status: number, body: object] {
    const refuse = (status: number, text: string): [number, object] => [
      status,
      { error: "invalid_request", error_description: text },
    ];
    if (!timingSafeEqual(digest(String(request.headers["x-identity-header"])), digest(this.#secret)))
      return refuse(401, "set IDENTITY_HEADER to the value in the gateway's log");
    if (request.method !== "GET") return refuse(405, "use GET");
    const resource = targetOf(request)?.searchParams.get("resource") ?? "";
    if (resource.replace(/\/{1,2}(\.default)?$/, "") !== AUDIENCE)
      return refuse(400, `this identity has tokens only for the resource ${AUDIENCE}`);
    const now = Math.floor(Date.now() / 1_000);
    const exp = now + TOKEN_LIFETIME_SECONDS;
    const signed = [
      { alg: "ES256", typ: "JWT" },
      { iss: ISSUER, aud: AUDIENCE, sub: IDENTITY, iat: now, exp },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const signature = sign("sha256", Buffer.from(signed), { key: this.#key, dsaEncoding: "ieee-p1363" });
    const token = `${signed}.${signature.toString("base64url")}`;
    return [200, { access_token: token, expires_on: String(exp), resource, token_type: "Bearer" }];
  }
}

function digest(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
