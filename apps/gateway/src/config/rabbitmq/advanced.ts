/**
 * Translates the OAuth 2 plugin's section and the TLS terms of advanced.config into keys of rabbitmq.conf.
 * The other terms have no effect, and stop the start if they restrict access.
 */
import { existsSync } from "node:fs";
import { BadSetting, type Given } from "../gather.ts";
import { toFile, unreadable } from "../named-file.ts";
import { bad } from "../values.ts";
import { TLS_TERMS } from "./advanced-tls.ts";
import { type Conf, readValue, takeAll } from "./conf.ts";
import { findSetting, isTexts, pairOf, type Term, takeTerm, tokenize } from "./erlang-terms.ts";

export const ADVANCED_FILE: string = "RABBITMQ_ADVANCED_CONFIG_FILE";
/** What must not be ignored in a file of Erlang terms or shell variables. */
export const RESTRICTING_FILE_TERMS: RegExp =
  /auth_backends|auth_mechanisms|default_(user|pass|permissions)|(tcp|ssl)_listeners|ssl_(config|options)|node_ip_address|config_file|loopback_users *, *\[ *<</i;

const PLUGIN = "rabbitmq_auth_backend_oauth2";
const HTTPS_KEYS = /^(cacertfile|depth|peer_verification|hostname_verification|fail_if_no_peer_cert|crl_check)$/;

type Entry = readonly [key: string, text: string];

/** As in RabbitMQ, a term replaces the same key or table of rabbitmq.conf, and the file may be absent. @throws BadSetting */
export function applyAdvanced(conf: Conf, file: Given, warnings: string[]): void {
  if (!existsSync(file.text)) {
    warnings.push(`${file.from} has no effect, because ${file.text} does not exist`);
    return;
  }
  const tokens = tokenize(readValue(file).text);
  const termAt = (start: number): Term | undefined => {
    try {
      return start < 0 ? undefined : takeTerm(tokens, start);
    } catch (error) {
      throw new BadSetting(unreadable(toFile(file), error));
    }
  };
  const section = termAt(tokens.findIndex(({ text }) => text.replaceAll("'", "") === PLUGIN) - 1) ?? {
    tuple: [PLUGIN, []],
  };
  for (const [name, apply] of Object.entries(TLS_TERMS)) {
    const term = termAt(findSetting(tokens, "rabbit", name));
    if (term === undefined) continue;
    const [, list] = pairOf(term) ?? [];
    if (!Array.isArray(list)) throw new BadSetting(`${name} in ${file.text} is not a list: write {${name}, [...]}`);
    apply(conf, list, file.text);
  }
  const others = tokens.map(({ text }) => text).join("");
  if (RESTRICTING_FILE_TERMS.test(others) || others.includes(PLUGIN))
    throw new BadSetting(`${file.text} restricts access in terms that are not read: move those to rabbitmq.conf`);
  if (/\w/.test(others.replace("{rabbit,", "")))
    warnings.push(`${file.text} has no effect except for ssl_listeners, ssl_options and ${PLUGIN}`);
  for (const [name, term] of propertiesOf([section], file)) {
    const source = { text: "", from: `${name} in ${file.text}` };
    const key = `auth_oauth2.${keyOf(name)}`;
    const entries = entriesOf(name, term);
    if (entries === undefined) throw bad(source, "is not supported", { instead: "move it to rabbitmq.conf" });
    takeAll(conf, `${key}.`);
    for (const [suffix, text] of entries) conf.set(key + suffix, { ...source, text });
  }
}

/** The `{name, value}` pairs of the plugin and of its `key_config`. @throws BadSetting */
function propertiesOf(list: Term, file: Given): readonly (readonly [name: string, value: Term])[] {
  return (Array.isArray(list) ? list : [""]).flatMap((item: Term) => {
    const [name, value] = pairOf(item) ?? [];
    if (name === undefined || value === undefined)
      throw new BadSetting(`${PLUGIN} in ${file.text} is not a list of pairs: write [{name, value}]`);
    return name === PLUGIN || name === "key_config" ? propertiesOf(value, file) : [[name, value] as const];
  });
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
