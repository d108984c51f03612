/** Translates the Erlang terms of the OAuth 2 plugin into `auth_oauth2` keys of rabbitmq.conf. */
import { bad } from "../sources/values.ts";
import { type Conf, takeAll } from "./conf.ts";
import { isTexts, pairOf, pairsOf, type Term } from "./erlang-terms.ts";

export const OAUTH_PLUGIN: string = "rabbitmq_auth_backend_oauth2";
const HTTPS_KEYS = /^(cacertfile|depth|peer_verification|hostname_verification|fail_if_no_peer_cert|crl_check)$/;

/** The keys of rabbitmq.conf that RabbitMQ's schema file puts into `key_config`. */
const KEY_CONFIG = /^auth_oauth2\.(default_key|signing_keys|jwks_url|https|algorithms)(\.|$)/;

type Entry = readonly [key: string, text: string];

/** A term replaces the same key or table of rabbitmq.conf. `place`: the file or variable. @throws BadSetting */
export function applyOAuthTerms(conf: Conf, section: Term, place: string): void {
  if (pairsOf(section, `${OAUTH_PLUGIN} in ${place}`).some(([name]) => name === "key_config"))
    for (const key of conf.keys()) if (KEY_CONFIG.test(key)) conf.delete(key);
  for (const [name, term] of propertiesOf(section, place)) {
    const source = { text: "", from: `${name} in ${place}` };
    const key = `auth_oauth2.${keyOf(name)}`;
    const entries = entriesOf(name, term);
    if (entries === undefined) throw bad(source, "is not supported", { instead: "move it to rabbitmq.conf" });
    takeAll(conf, `${key}.`);
    for (const [suffix, text] of entries) conf.set(key + suffix, { ...source, text });
  }
}

/** The `{name, value}` pairs of the plugin and of its `key_config`. @throws BadSetting */
function propertiesOf(list: Term, place: string): readonly (readonly [name: string, value: Term])[] {
  return pairsOf(list, `${OAUTH_PLUGIN} in ${place}`).flatMap((pair) =>
    pair[0] === "key_config" ? propertiesOf(pair[1], place) : [pair],
  );
}

function keyOf(name: string): string {
  if (name === "extra_scopes_source") return "additional_scopes_key";
  return HTTPS_KEYS.test(name) ? `https.${name}` : name;
}

/** The values of one property, with the ends of their keys. Undefined if the term has another form. */
function entriesOf(name: string, term: Term): readonly Entry[] | undefined {
  if (typeof term === "string") return [["", term]];
  if (isTexts(term) && term.length > 0) return term.map((text, at) => [`.${at + 1}`, text]);
  const read = name === "signing_keys" ? signingKeyOf : name === "scope_aliases" ? aliasOf : undefined;
  if (read === undefined || !(term instanceof Map)) return undefined;
  const entries = [...term].map(([key, value], at) => (typeof key === "string" ? read(key, value, at) : undefined));
  return entries.every((each) => each !== undefined) ? entries.flat() : undefined;
}

function signingKeyOf(id: string, term: Term): readonly Entry[] | undefined {
  const [kind, key] = pairOf(term) ?? [];
  if (kind === "map" && key instanceof Map && key.has("kty"))
    return [[`.${id}`, JSON.stringify(Object.fromEntries(key))]];
  // Anything else would be taken for a path, which messages show.
  const isKnown =
    typeof key === "string" &&
    (kind === "pem_file" || (kind === "pem" && key.includes("-----BEGIN ")) || (kind === "json" && /^\s*\{/.test(key)));
  return isKnown ? [[`.${id}`, key]] : undefined;
}

function aliasOf(alias: string, term: Term, at: number): readonly Entry[] | undefined {
  const scopes = typeof term === "string" ? [term] : term;
  if (!isTexts(scopes)) return undefined;
  return [
    [`.${at}.alias`, alias],
    [`.${at}.scope`, scopes.map((scope) => scope.replaceAll(" ", "%20")).join(" ")],
  ];
}
