/** Reads the settings of the gateway's connection to NATS: servers, login and TLS. */
import { resolve } from "node:path";
import { type NamedFile, toFile } from "@amqp/admin/util";
import { dataFolder, type Machine } from "@amqp/embedded-nats/util";
import { BadSetting, type Gathered, type Given } from "../sources/gather.ts";
import { bad, read } from "../sources/values.ts";

/** The gateway's NATS credentials. `seed` is a seed or the path of its file, and `from` names the setting. */
export type Login =
  | { readonly kind: "none" }
  | { readonly kind: "creds"; readonly file: NamedFile }
  | { readonly kind: "user"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string }
  | { readonly kind: "nkey"; readonly seed: string; readonly from: string };

/** NATS: a nats-server of the gateway's own, or servers that run elsewhere (`servers` hold no credentials). */
export type NatsConfig =
  | {
      readonly kind: "embedded";
      readonly port: number;
      readonly dataDir: string;
      /** See `EmbeddedOptions.applicationLogin`. Only a test broker has one. */
      readonly applicationLogin?: { readonly user: string; readonly pass: string } | undefined;
    }
  | {
      readonly kind: "servers";
      readonly servers: readonly string[];
      /** Undefined: TLS if the servers require it, verified with the system's CAs. */
      readonly tls: NatsTls | undefined;
      readonly login: Login;
      readonly domain: string | undefined;
    };

/** Demands TLS of NATS. The files are PEM. */
export interface NatsTls {
  /** The CAs for the server's certificate; undefined: the system's. */
  readonly ca: NamedFile | undefined;
  /** The gateway's own certificate and its key. */
  readonly identity: { readonly cert: NamedFile; readonly key: NamedFile } | undefined;
  /** The TLS handshake precedes the server's INFO. */
  readonly first: boolean;
}

export function readNatsConfig(given: Gathered, machine: Machine): NatsConfig {
  if (given.natsUrl === undefined) {
    const needing = [
      ...(["natsCreds", "natsUser", "natsPassword", "natsToken", "natsNkey", "natsJsDomain"] as const),
      ...(["natsCa", "natsCert", "natsKey", "natsTlsFirst"] as const),
    ];
    for (const name of needing) {
      const alone = given[name];
      if (alone === undefined) continue;
      throw bad(alone, "applies only to an external NATS server", { instead: "set NATS_URL too, or unset it" });
    }
    const dataDir = given.dataDir === undefined ? dataFolder(machine) : resolve(given.dataDir.text);
    return { kind: "embedded", port: read(given, "natsPort"), dataDir };
  }
  const { servers, secure, logins } = readServers(given.natsUrl);
  const login = readLogin(given, logins);
  return {
    kind: "servers",
    servers,
    tls: readNatsTls(given, secure),
    login,
    domain: read(given, "natsJsDomain"),
  };
}

/** `NATS_URL`: servers separated by commas or blanks, each `[nats://|tls://][user[:password]@]host[:port]`. */
function readServers(given: Given): { servers: string[]; secure: boolean; logins: Login[] } {
  const servers: string[] = [];
  const logins: Login[] = [];
  let secure = false;
  for (const piece of given.text.split(/[\s,]+/).filter((text) => text !== "")) {
    // The text itself is not shown: it may hold a password.
    const url = URL.parse(piece.includes("://") ? piece : `nats://${piece}`);
    if (url === null || url.hostname === "" || !["nats:", "tls:"].includes(url.protocol)) {
      throw bad(given, "is not a server address", {
        instead: "write nats://host:4222, or several separated by commas",
      });
    }
    if (url.protocol === "tls:") secure = true;
    servers.push(`${url.protocol}//${url.hostname}:${url.port || "4222"}`);
    const [user, password] = [decoded(given, url.username), decoded(given, url.password)];
    if (user !== "") logins.push(password === "" ? { kind: "token", token: user } : { kind: "user", user, password });
  }
  if (servers.length === 0) throw bad(given, "names no server", { instead: "write nats://host:4222" });
  return { servers, secure, logins };
}

/** A part of a URL's login. @throws BadSetting */
function decoded(given: Given, part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw bad(given, "has an unescaped % in its login", {
      instead: "write it as %25, or use NATS_PASSWORD",
    });
  }
}

/** Reads the gateway's login for NATS. Only one login may be set: two would hide which one NATS sees. */
function readLogin(given: Gathered, fromUrl: readonly Login[]): Login {
  const { natsCreds: creds, natsUser: user, natsPassword: password, natsToken: token, natsNkey: nkey } = given;
  const ways: (readonly [string, Login])[] = [];
  if (creds) ways.push([creds.from, { kind: "creds", file: toFile(creds) }]);
  if (user) ways.push([user.from, { kind: "user", user: user.text, password: password?.text ?? "" }]);
  else if (password) throw bad(password, "is set without a user", { instead: "set NATS_USER too" });
  if (token) ways.push([token.from, { kind: "token", token: token.text }]);
  if (nkey) ways.push([nkey.from, { kind: "nkey", seed: nkey.text, from: nkey.from }]);
  const [first, second] = ways;
  if (second) throw new BadSetting(`${first?.[0]} and ${second[0]} are two ways to log in to NATS: set one`);
  return first?.[1] ?? fromUrl[0] ?? { kind: "none" };
}

/** @param secure an address says `tls://`. @throws BadSetting */
function readNatsTls(given: Gathered, secure: boolean): NatsTls | undefined {
  const { natsCa: ca, natsCert: cert, natsKey: key } = given;
  const first = read(given, "natsTlsFirst") === true;
  const alone = cert === undefined ? key : key === undefined ? cert : undefined;
  if (alone !== undefined) {
    throw bad(alone, "is set without its counterpart", { instead: "set NATS_CERT and NATS_KEY, or neither" });
  }
  if (!secure && !first && ca === undefined && cert === undefined) return undefined;
  const identity = cert && key && { cert: toFile(cert), key: toFile(key) };
  return { ca: ca && toFile(ca), identity, first };
}
