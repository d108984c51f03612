/** Reads AMQP_OAUTH, which holds the `auth_oauth2` keys of rabbitmq.conf. A key that is not honoured stops the start. */

import type { OAuthOptions } from "@amqp/broker";
import type { Gathered, Given } from "../gather.ts";
import { isObject } from "../named-file.ts";
import { type Conf, take, takeAll } from "../rabbitmq/conf.ts";
import { bad, profileHas, toggle } from "../values.ts";
import type { AuthConfig } from "./auth-config.ts";
import { algorithms, keySet } from "./tokens.ts";

/** Keys for the single sign-on of RabbitMQ's page, and values that ask for what is always done. */
const WITHOUT_EFFECT =
  /^((authorization|token|end_session)_endpoint=.*|require_exp=true|https\.(peer_verification|verify)=verify_peer|https\.hostname_verification=wildcard)$/;

/** @throws BadSetting */
export function readOAuth(given: Gathered, auth: AuthConfig): { readonly oauth?: OAuthOptions } {
  const { oauth: source } = given;
  if (source === undefined) return {};
  if (auth.kind !== "users" || !profileHas(given, "oauth-logins"))
    throw bad(source, "needs AMQP_PROFILE=rabbitmq and AMQP_AUTH=users", { instead: "set them, or unset this" });
  const conf = toConf(source);
  const [id, issuer] = [take(conf, "resource_server_id"), take(conf, "issuer")];
  const [keys] = [take(conf, "jwks_uri"), take(conf, "jwks_url")].filter((each) => each !== undefined);
  const allowed = takeAll(conf, "algorithms.").map(([, value]) => value);
  const verifiesAudience = take(conf, "verify_aud");
  const oauth = {
    resourceServerId: id?.text ?? "",
    keys: keys && keySet(keys),
    issuer: issuer && keySet(issuer),
    algorithms: allowed.length === 0 ? undefined : allowed.flatMap(algorithms),
    verifiesAudience: verifiesAudience && toggle(verifiesAudience),
    scopePrefix: take(conf, "scope_prefix")?.text.replace(/^""$/, ""),
    scopeClaims: wordsOf(take(conf, "additional_scopes_key")),
    scopeAliases: readAliases(conf),
    usernameClaims: takeAll(conf, "preferred_username_claims.")
      .toSorted(([one], [other]) => one.localeCompare(other, "en", { numeric: true }))
      .map(([, { text }]) => text),
  };
  for (const [key, value] of conf)
    if (!WITHOUT_EFFECT.test(`${key}=${value.text}`)) throw bad(value, "is not supported", { instead: remedyFor(key) });
  if (oauth.resourceServerId === "" || (keys ?? issuer) === undefined)
    throw bad(source, "is incomplete", { instead: "set resource_server_id, and issuer or jwks_uri" });
  return { oauth };
}

function remedyFor(key: string): string {
  if (key === "https.cacertfile") return "remove it, and name the file in NODE_EXTRA_CA_CERTS";
  if (/^(signing_keys|default_key)/.test(key)) return "remove it, and name a key set's URL or file in jwks_uri";
  return "remove it; docs/operators/security.md lists the keys";
}

function toConf(source: Given): Conf {
  let table: unknown;
  try {
    table = JSON.parse(source.text);
  } catch {
    // Reported below.
  }
  if (!isObject(table) || Object.values(table).some((value) => typeof value === "object"))
    throw bad(source, "is not a JSON object of texts", { instead: 'write {"resource_server_id":"…","issuer":"…"}' });
  return new Map(
    Object.entries(table).map(([key, value]) => [key, { text: String(value), from: `auth_oauth2.${key}` }]),
  );
}

/** An alias is `scope_aliases.NAME`, or the pair `scope_aliases.N.alias` and `scope_aliases.N.scope`. */
function readAliases(conf: Conf): Readonly<Record<string, readonly string[]>> {
  const keys = new Map(takeAll(conf, "scope_aliases."));
  return Object.fromEntries(
    [...keys].flatMap(([key, value]) => {
      const [, index, part] = /^(.+)\.(alias|scope)$/.exec(key) ?? [];
      if (part === undefined) return [[key, wordsOf(value)]];
      const other = keys.get(`${index}.${part === "alias" ? "scope" : "alias"}`);
      if (other === undefined) throw bad(value, "is half of a pair", { instead: "set both alias and scope" });
      return part === "alias" ? [[value.text, wordsOf(other)]] : [];
    }),
  );
}

function wordsOf(value: Given | undefined): readonly string[] {
  return value?.text.split(" ").filter((word) => word !== "") ?? [];
}
