/**
 * Translates Erlang terms into keys of rabbitmq.conf, the reverse of RabbitMQ's schema files. The keys are then applied
 * and judged as any others. A term stops the start if the table in restrictions.ts does not know its key.
 */
import { isDeepStrictEqual } from "node:util";
import { BadSetting } from "../sources/gather.ts";
import { type Conf, takeAll } from "./conf.ts";
import { isTexts, itemsOf, pairOf, pairsOf, type Term, tupleOf } from "./erlang-terms.ts";
import { RIGHTS } from "./logins.ts";
import { applyOAuthTerms, OAUTH_PLUGIN } from "./oauth-terms.ts";
import { PEER_KEYS } from "./peers.ts";
import { isHarmless, isKnown } from "./restrictions.ts";
import { isRisky } from "./risky-keys.ts";

/** The end of a key, and its value. */
type Entry = readonly [suffix: string, text: string];

/** Returns undefined if the term has another form. */
type Form = (term: Term) => readonly Entry[] | undefined;

/** The first part of the keys of an application, where that is not its name. */
const SECTIONS: ReadonlyMap<string, string> = new Map([
  ["rabbit", ""],
  ["rabbitmq_management", "management"],
  ["rabbitmq_prometheus", "prometheus"],
  ["rabbitmq_trust_store", "trust_store"],
  ["rabbitmq_web_dispatch", "http_dispatch"],
]);

/** By default a term's key is its parent's key, a dot and its name. These are the exceptions. */
const KEYS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    "rabbitmq_amqp1_0.default_user": "amqp1_0.default_user",
    cluster_nodes: "cluster_formation.classic_config.nodes",
    "management.strict_transport_security": "management.hsts.policy",
    tcp_listeners: "listeners.tcp",
    ssl_listeners: "listeners.ssl",
    permit_deprecated_features: "deprecated_features.permit",
    "definitions.local_path": "definitions.local.path",
    "definitions.url": "definitions.https.url",
    "management.tcp_config": "management.tcp",
    "management.ssl_config": "management.ssl",
    "management.ssl.ssl_opts": "management.ssl",
    "prometheus.tcp_config": "prometheus.tcp",
    "prometheus.ssl_config": "prometheus.ssl",
    "prometheus.ssl.ssl_opts": "prometheus.ssl",
    "ssl_options.crl_cache": "ssl_options.crl_sources",
  }),
);

const TLS_OPTIONS = /^(ssl_options|management\.(ssl|listener\.ssl_opts))$/;
/** Each option in these replaces only its own key, so that no other restriction of rabbitmq.conf is lost. */
const OPTIONS =
  /^(cluster_formation|definitions|tcp_listen_options|management\.(tcp|listener|restrictions)|prometheus\.(tcp|ssl|authentication)|trust_store\.ssl_options)$/;

/** The keys whose terms are not simply a value, a list of values or a list of pairs. */
const FORMS: readonly (readonly [keys: RegExp, form: Form])[] = [
  [/^listeners\.(tcp|ssl)$/, (term) => (isEmpty(term) ? [["", "none"]] : numbered(term, listenerOf))],
  [/^(http_dispatch\.)?auth_backends$/, (term) => numbered(term, backendOf)],
  // The list replaces RabbitMQ's default, which is guest.
  [/^loopback_users$/, (term) => (isEmpty(term) ? [["", "none"]] : switches(term, "guest"))],
  [/^default_user_tags$/, (term) => switches(term, "administrator")],
  [/^default_permissions$/, permissionsOf],
  [/^(management\.)?load_definitions$/, (term) => (term === "none" ? [] : single(term))],
  // Any atom turns the timeout off.
  [/^consumer_timeout$/, (term) => single(typeof term === "string" && /^[a-z]+$/.test(term) ? "infinity" : term)],
  [/^default_queue_type$/, (term) => single(typeof term === "string" ? term.replace(/^rabbit_|_queue$/g, "") : term)],
  [/\.(ip|ifaddr)$/, (term) => single(addressOf(term))],
  [/^trust_store\.refresh_interval$/, (term) => single(pairOf(term)?.[0] === "seconds" ? pairOf(term)?.[1] : term)],
  [/\.(versions|ciphers)$/, (term) => numbered(typeof term === "string" ? term.split(":") : term, single)],
  [/^management\.oauth_resource_servers$/, signOnClientsOf],
  [/^cluster_formation\.classic_config\.nodes$/, nodesOf],
  [/^default_limits$/, (term) => (isEmpty(term) ? [] : flattened(term)?.filter(([, text]) => text !== ""))],
  [/^definitions\.local\.path$/, single],
];

/**
 * As in RabbitMQ, a term replaces the same key or list of rabbitmq.conf. `place`: the file or variable.
 * @throws BadSetting
 */
export function applyTerms(conf: Conf, sections: Term, place: string): void {
  const translator = new Translator(conf, place);
  for (const [application, terms] of pairsOf(sections, place)) {
    if (application === OAUTH_PLUGIN) applyOAuthTerms(conf, terms, place);
    else translator.addOptions(SECTIONS.get(application) ?? application, application, terms);
  }
}

class Translator {
  readonly #conf: Conf;
  readonly #place: string;
  readonly #seen: Map<string, Term> = new Map();

  constructor(conf: Conf, place: string) {
    this.#conf = conf;
    this.#place = place;
  }

  /** `path`: the term's names as the user wrote them. */
  addOptions(parent: string, path: string, options: Term): void {
    // Socket options can be atoms and longer tuples too, but an address is always a pair.
    const listed = parent === "tcp_listen_options" && Array.isArray(options) ? options.filter(pairOf) : options;
    for (const [name, term] of pairsOf(listed, `${path} in ${this.#place}`)) {
      const plain = parent === "" ? name : `${parent}.${name}`;
      this.#add(KEYS.get(plain) ?? plain, `${path}.${name}`, term, parent);
    }
  }

  #add(key: string, path: string, term: Term, parent: string): void {
    if (isHarmless(key)) return void this.#set(key, path, "");
    if (!isDeepStrictEqual(this.#seen.get(path) ?? term, term)) throw this.#error(path, "is given twice: remove one");
    this.#seen.set(path, term);
    if (OPTIONS.test(key) || TLS_OPTIONS.test(key)) return void this.addOptions(key, path, term);
    const isTlsOption = TLS_OPTIONS.test(parent);
    const isOnlyReported = isRisky(key) || PEER_KEYS.test(key);
    const form =
      FORMS.find(([keys]) => keys.test(key))?.[1] ?? (isTlsOption ? single : isOnlyReported ? summarized : flattened);
    const entries = form(term);
    // No setting takes this key, so it stops the start if its TLS port is open.
    if (entries === undefined && isTlsOption) return void this.#set(`${parent}.{${path}}`, path, "");
    if (entries === undefined)
      throw this.#error(path, "has an unknown form: write it as a key of rabbitmq.conf, unencrypted, or remove it");
    this.#conf.delete(key);
    takeAll(this.#conf, `${key}.`);
    for (const [suffix, text] of entries) this.#set(key + suffix, path, text);
  }

  #set(key: string, path: string, text: string): void {
    if (!isKnown(key))
      throw this.#error(path, "is unknown, so it counts as a term that restricts access: correct or remove it");
    this.#conf.set(key, { text, from: `${path} in ${this.#place}` });
  }

  #error(path: string, fault: string): BadSetting {
    return new BadSetting(`${path} in ${this.#place} ${fault}`);
  }
}

/** Returns the values in nested lists and maps, each with its names and positions. */
function flattened(term: Term): readonly Entry[] | undefined {
  if (typeof term === "string") return single(term);
  if (isEmpty(term)) return single("");
  const items = itemsOf(term);
  if (items === undefined) return undefined;
  return concatenated(
    items.map((item: Term, at) => {
      const [name, value] = pairOf(item) ?? [`${at + 1}`, item];
      return below(name, flattened(value));
    }),
  );
}

function single(term: Term | undefined): readonly Entry[] | undefined {
  return typeof term === "string" ? [["", term]] : undefined;
}

/** Accepts a term of any form, and keeps only whether a compound one is empty. */
function summarized(term: Term): readonly Entry[] {
  return single(term) ?? [["", isEmpty(term) ? "" : "[...]"]];
}

/** The nodes of a cluster are `{Nodes, Type}`, or only the list. */
function nodesOf(term: Term): readonly Entry[] | undefined {
  const nodes = tupleOf(term)?.[0] ?? term;
  return isEmpty(nodes) ? [] : numbered([nodes].flat(), summarized);
}

function numbered(term: Term, form: Form): readonly Entry[] | undefined {
  if (!Array.isArray(term) || term.length === 0) return undefined;
  return concatenated(term.map((item: Term, at) => below(`${at + 1}`, form(item))));
}

/** Turns the listed names on, and the default name off unless it is listed. */
function switches(term: Term, byDefault: string): readonly Entry[] | undefined {
  return isTexts(term) ? [byDefault, ...term].map((name) => [`.${name}`, `${term.includes(name)}`]) : undefined;
}

/** A listener is `Port`, `{Address, Port}` or `{Address, Port, Family}`. */
function listenerOf(term: Term): readonly Entry[] | undefined {
  const [host = "", port] = tupleOf(term) ?? ["auto", term];
  const address = addressOf(host);
  if (address === undefined || typeof port !== "string") return undefined;
  return single(address === "auto" ? port : `${address}:${port}`);
}

function addressOf(term: Term): string | undefined {
  if (typeof term === "string") return term;
  const parts = tupleOf(term) ?? [];
  if (!isTexts(parts)) return undefined;
  if (parts.length === 4) return parts.join(".");
  return URL.parse(`http://[${parts.map((part) => Number(part).toString(16)).join(":")}]`)?.hostname.slice(1, -1);
}

/** A backend is `Module`, `{Authentication, Authorization}` or `{Authentication, [Authorization]}`. */
function backendOf(term: Term): readonly Entry[] | undefined {
  const [authn, authz] = pairOf(term) ?? [];
  if (authz === undefined) return single(term);
  const only = isTexts(authz) && authz.length === 1 ? authz[0] : authz;
  return concatenated([below("authn", single(authn)), below("authz", single(only))]);
}

/** RabbitMQ reads the list as configure, write, read, although its schema file builds it in another order. */
function permissionsOf(term: Term): readonly Entry[] | undefined {
  if (!isTexts(term) || term.length !== RIGHTS.length) return undefined;
  return term.map((pattern, at) => [`.${RIGHTS[at]}`, pattern]);
}

/** Numbers the resource servers, because an id can have dots. */
function signOnClientsOf(term: Term): readonly Entry[] | undefined {
  if (!(term instanceof Map)) return undefined;
  return flattened([...term].map(([id, keys]) => [{ tuple: ["id", id] }, keys].flat()));
}

function below(name: string, entries: readonly Entry[] | undefined): readonly Entry[] | undefined {
  return entries?.map(([suffix, text]) => [`.${name}${suffix}`, text]);
}

function concatenated(parts: readonly (readonly Entry[] | undefined)[]): readonly Entry[] | undefined {
  return parts.every((part) => part !== undefined) ? parts.flat() : undefined;
}

function isEmpty(term: Term): boolean {
  return Array.isArray(term) && term.length === 0;
}
