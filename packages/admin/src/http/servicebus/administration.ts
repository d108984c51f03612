/**
 * The administration API of Azure Service Bus: HTTP with Atom XML, as `ServiceBusAdministrationClient` speaks it in
 * every language. It authorizes a request, runs it on the broker, and answers as Azure does, since clients depend on
 * the details.
 *
 *   resource.ts       what the path names
 *   entity-xml.ts     queues, topics and subscriptions as XML; rule-xml.ts, rules
 *   atom.ts           the documents around them
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { EntityKind, Properties, RuleDescription } from "@amqp/broker";
import { limitIn } from "@amqp/jetstream/internal";
import {
  type AdministeredEntity,
  AdministrationError,
  type AdministrationFailure,
  emulatorToken,
  type RuntimeCounts,
  type ServiceBusAdministration,
  splitSubscription,
} from "@amqp/servicebus";
import type { Element } from "@xmldom/xmldom";
import { readBody } from "../body.ts";
import type { HttpClient } from "../connection.ts";
import { targetOf } from "../target.ts";
import { type Entry, type Feed, NAMESPACE, type Origin, writeEntry, writeError, writeFeed } from "./atom.ts";
import { readAuthorizationRules } from "./authorization-xml.ts";
import { clientSignal } from "./client-signal.ts";
import { CONNECT, DESCRIPTIONS, entityNode, readProperties, timeOf } from "./entity-xml.ts";
import { type Resource, toResource } from "./resource.ts";
import { readRule, ruleNode } from "./rule-xml.ts";
import { childOf, childrenOf, MAX_TAGS, node, readXml } from "./xml.ts";

/** A rule's text has at most a few thousand characters. */
const MAX_BODY_BYTES = 256 * 1024;
/** The default and maximum number of entities on a page. */
const PAGE_SIZE = 100;
const RESET_NEEDS_POST = "a reset needs POST.";
const OWN_TOKEN_LIFETIME_MS = 3_600_000;
/** The first version of the API in which a topic counts its filters. */
const FILTER_COUNTS_VERSION = "2024-05";

interface Answer {
  readonly status: number;
  readonly type?: "entry" | "feed";
  readonly body?: string;
}

/** An error that carries the response to send. */
class Refused extends Error {
  readonly answer: Answer;

  constructor(status: number, detail: string) {
    super(detail);
    this.answer = { status, body: writeError(status, detail) };
  }
}

/** The audit line of a change, once its client is known. */
interface Audit {
  fields?: object;
}

/** A request, read so far. */
interface Request {
  readonly resource: Resource;
  /** The entities of the client's namespace. */
  readonly entities: ServiceBusAdministration;
  readonly query: URLSearchParams;
  readonly host: string;
  readonly origin: Origin;
  /** The request updates an existing entity and creates none. */
  readonly isUpdate: boolean;
}

const STATUS: Readonly<Record<AdministrationFailure, readonly [status: number, prefix: string]>> = {
  "not-found": [404, "SubCode=40400. Not Found."],
  "already-exists": [409, "SubCode=40900. Conflict."],
  conflict: [409, "SubCode=40901. Another conflicting operation is in progress."],
  invalid: [400, "SubCode=40000. Bad Request."],
  "quota-exceeded": [403, "SubCode=40300. Forbidden."],
};

export class AdministrationApi {
  readonly #entities: ServiceBusAdministration;
  readonly #startedAt: number = Date.now();

  constructor(entities: ServiceBusAdministration) {
    this.#entities = entities;
  }

  async answer(message: IncomingMessage, response: ServerResponse, client: HttpClient): Promise<void> {
    const audit: Audit = {};
    const signal = clientSignal(response);
    const { status, type, body } = await this.#run(message, client, audit, signal).catch((error: unknown): Answer => {
      const limit = limitIn(String(error));
      if (error instanceof Refused) return error.answer;
      if (error instanceof AdministrationError) return failed(error.failure, error.message).answer;
      if (limit !== undefined) return failed("quota-exceeded", `A limit of NATS is reached: ${limit}`).answer;
      // Nearly always JetStream did not answer. Clients retry.
      if (error !== signal.reason)
        client.services.log.error({ peer: client.remote, url: message.url, err: error }, "administration failed");
      return { status: 503, body: writeError(503, "The server is busy: try again.") };
    });
    if (audit.fields !== undefined) client.services.log.info({ ...audit.fields, status }, "audit");
    message.resume(); // what nobody wanted to read
    response.statusCode = status;
    if (body !== undefined) {
      const xml = type === undefined ? "application/xml" : `application/atom+xml;type=${type}`;
      response.setHeader("Content-Type", `${xml};charset=utf-8`);
    }
    response.end(body);
  }

  async #run(message: IncomingMessage, client: HttpClient, audit: Audit, signal: AbortSignal): Promise<Answer> {
    const { headers, method } = message;
    const { host = "localhost" } = headers;
    const base = `${client.encrypted ? "https" : "http"}://${host}`;
    const url = targetOf(message);
    const resource = url && toResource(url.pathname);
    if (url === undefined || resource === undefined) throw failed("not-found", "Name an entity.");
    const { remote } = client;
    const namespace = isReset(resource) ? namespaceIn(url.searchParams) : undefined;
    // A test may reset a namespace without a token. A web page may not, and is recognized by its Origin header.
    const isTest = isReset(resource) && headers.origin === undefined && this.#entities.isOpenTo(remote);
    const token = headers.authorization || (isTest ? tokenOfTest(namespace) : "");
    const needsToken = !isTest || token !== "";
    const path = isReset(resource) ? "" : url.pathname;
    const refused = await client.login(keyNameOf(token), async () =>
      needsToken ? this.#entities.authorize(token, remote, path, undefined) : undefined,
    );
    if (refused !== undefined) throw new Refused(401, `SubCode=40100: Unauthorized : ${refused}.`);
    const entities = await this.#entities.until(signal).of(token, remote, path);
    if (namespace !== undefined && keyNameOf(token).toLowerCase() !== namespace.toLowerCase())
      throw invalid(`the token does not belong to the namespace '${namespace}', so nothing was deleted`);
    if (method === "PUT" || method === "DELETE" || resource.kind === "reset") {
      const user = needsToken ? actorOf(token) : "";
      audit.fields = { user, peer: remote, audit: method, object: `servicebus${url.pathname}` };
    }
    const query = url.searchParams;
    const origin = { base, apiVersion: query.get("api-version") ?? "2021-05" };
    const denied = needsToken ? await entities.authorize(token, remote, path, "Manage") : undefined;
    if (denied !== undefined) {
      const isMissing =
        method === "GET" && resource.kind === "entity" && (await entities.get(resource.path)) === undefined;
      if (isMissing) return nothing(origin);
      throw new Refused(401, `${needsManage(method, resource)} ${denied}.`);
    }
    const request = { resource, entities, query, host, origin, isUpdate: headers["if-match"] !== undefined };
    if (method === "GET") return await this.#get(request);
    if (resource.kind === "reset" && method !== "POST") throw new Refused(405, RESET_NEEDS_POST);
    if (resource.kind === "reset" || method === "DELETE") return await this.#delete(request);
    if (method !== "PUT") throw new Refused(405, `there is no ${method}: use GET, PUT or DELETE.`);
    const body = await readBody(message, MAX_BODY_BYTES, client.services.limits.handshake);
    if (body === undefined) throw new Refused(413, `a description may have at most ${MAX_BODY_BYTES} bytes.`);
    return await this.#put(request, descriptionIn(body), (properties) =>
      this.#checkTargets(properties, message, client.remote, entities),
    );
  }

  async #get(request: Request): Promise<Answer> {
    const { resource, entities, origin } = request;
    switch (resource.kind) {
      case "messages":
      case "everything":
        throw new Refused(405, "this can only be deleted.");
      case "reset":
        throw new Refused(405, RESET_NEEDS_POST);
      case "root":
        return nothing(origin);
      case "namespace":
        return { status: 200, type: "entry", body: writeEntry(this.#namespace(namespaceName(request)), origin) };
      case "queues":
        return await this.#feed(request, "Queues", (page) => entities.list("queue", page));
      case "topics":
        return await this.#feed(request, "Topics", (page) => entities.list("topic", page));
      case "subscriptions":
        if ((await entities.get(resource.topic)) === undefined) return nothing(origin);
        return await this.#feed(request, "Subscriptions", (page) => entities.subscriptions(resource.topic, page));
      case "rules": {
        if ((await entities.get(resource.topic)) === undefined) return nothing(origin);
        const { page, next } = pageOf(request.query);
        const rules = await entities.rules(resource.subscription, page);
        const entries = rules.map((rule) => ruleEntry(rule, resource.subscription));
        return feed({ title: "Rules", path: `${resource.subscription}/Rules`, ...next(entries) }, origin);
      }
      case "rule": {
        if ((await entities.get(resource.topic)) === undefined) return nothing(origin);
        const rule = await entities.rule(resource.subscription, resource.name);
        if (rule === undefined) throw missing(resource.name);
        return { status: 200, type: "entry", body: writeEntry(ruleEntry(rule, resource.subscription), origin) };
      }
      case "subscription":
      case "entity": {
        const entity = await entities.get(resource.path);
        if (entity !== undefined) {
          const entry = this.#entry(entity, await entities.counts(entity.path), request);
          return { status: 200, type: "entry", body: writeEntry(entry, origin) };
        }
        // Azure answers so, and clients take it for 404.
        if (resource.kind === "entity" || (await entities.get(resource.topic)) === undefined) return nothing(origin);
        throw missing(resource.path);
      }
    }
  }

  async #delete({ resource, entities, query }: Request): Promise<Answer> {
    // Whoever adds a parameter expects it to narrow the deletion.
    const unknown = [...query.keys()].find(
      (name) => !/^(api-version|enrich|timeout)$/i.test(name) && !(name === "namespace" && isReset(resource)),
    );
    if (unknown !== undefined) throw invalid(`a deletion has no parameter '${unknown}', so nothing was deleted`);
    if (resource.kind === "messages") await entities.empty();
    else if (resource.kind === "everything") await entities.clear();
    else if (resource.kind === "reset") await entities.reset();
    else if (resource.kind === "rule") await entities.deleteRule(resource.subscription, resource.name);
    else if (resource.kind === "entity" || resource.kind === "subscription") await entities.delete(resource.path);
    else throw new Refused(405, "this cannot be deleted.");
    return { status: 200 };
  }

  async #put(
    request: Request,
    description: Element,
    checkTargets: (properties: Properties) => Promise<void>,
  ): Promise<Answer> {
    const { resource, entities, isUpdate, origin, host } = request;
    const status = isUpdate ? 200 : 201;
    if (resource.kind === "rule") {
      const rule = ruleIn(description, resource.name);
      const named = { ...rule, name: resource.name };
      const changed = isUpdate
        ? await entities.updateRule(resource.subscription, named)
        : await entities.createRule(resource.subscription, named);
      return { status, type: "entry", body: writeEntry(ruleEntry(changed, resource.subscription), origin) };
    }
    if (resource.kind !== "entity" && resource.kind !== "subscription")
      throw new Refused(405, "this cannot be changed.");
    const kind = kindOf(description, resource.kind);
    const present = isUpdate ? await entities.get(resource.path) : undefined;
    // An update resets each property that it omits.
    if (present !== undefined && present.kind !== kind)
      throw invalid(`'${present.path}' is a ${present.kind}: send a ${DESCRIPTIONS[present.kind]}`);
    const keys = readAuthorizationRules(description);
    const properties = readProperties(description, kind);
    await checkTargets(properties);
    const first = childOf(description, "DefaultRuleDescription");
    const rule = first && ruleIn(first, "$Default");
    const entity = isUpdate
      ? await entities.update(resource.path, properties, keys)
      : await entities.create(kind, resource.path, properties, rule, keys);
    const entry = entryOf(entity, entityNode(entity, { host }, undefined));
    return { status, type: "entry", body: writeEntry(entry, origin) };
  }

  /** Forwarding needs the right Manage on the target too. @throws Refused */
  async #checkTargets(
    properties: Properties,
    { headers }: IncomingMessage,
    remote: string,
    own: ServiceBusAdministration,
  ): Promise<void> {
    for (const [name, header] of FORWARDING) {
      const target = properties[name];
      if (target === undefined || target === "") continue;
      if (!/^[a-z][a-z0-9+.-]*:\/\/[^/]+\/./i.test(target))
        throw invalid(`${name} must be an address: sb://<host>/<entity>`);
      const token = headers[header] ?? headers.authorization;
      const path = target.replace(/^[^:]+:\/\/[^/]+\//, "");
      const refused = await own.authorize(String(token), remote, path, "Manage");
      if (refused !== undefined) throw new Refused(401, `SubCode=40100: Unauthorized : ${name}: ${refused}.`);
    }
  }

  async #feed(
    request: Request,
    title: string,
    list: (page: { readonly skip: number; readonly top: number }) => Promise<readonly AdministeredEntity[]>,
  ): Promise<Answer> {
    const { page, next } = pageOf(request.query);
    const { resource, origin } = request;
    const path = resource.kind === "subscriptions" ? `${resource.topic}/Subscriptions` : `$Resources/${title}`;
    const { entries: shown, next: following } = next(await list(page));
    const counted = await request.entities.countAll(shown);
    const entries = [...counted].map(([entity, counts]) => this.#entry(entity, counts, request));
    return feed({ title, path, entries, next: following }, origin);
  }

  #entry(entity: AdministeredEntity, counts: RuntimeCounts, { host, origin }: Request): Entry {
    const { sqlFilters: _, correlationFilters: __, ...older } = counts;
    return entryOf(entity, entityNode(entity, { host }, origin.apiVersion < FILTER_COUNTS_VERSION ? older : counts));
  }

  #namespace(name: string): Entry {
    const time = timeOf(this.#startedAt);
    const description = node(
      "NamespaceInfo",
      [
        node("CreatedTime", time),
        node("MessagingSKU", "Standard"),
        node("ModifiedTime", time),
        node("Name", name),
        node("NamespaceType", "Messaging"),
      ],
      CONNECT,
    );
    return {
      title: name,
      path: "$namespaceinfo",
      createdAt: this.#startedAt,
      updatedAt: this.#startedAt,
      description,
    };
  }
}

/**
 * Returns the name that a namespace reports.
 * Unless the key or the entity file gives it a name of its own, a namespace is named after its host, as in Azure.
 */
function namespaceName({ entities: { name = NAMESPACE }, host }: Request): string {
  return name === NAMESPACE ? (/^[a-z][\w-]*(?=\.)/i.exec(host)?.[0] ?? name) : name;
}

/** A reset applies to the whole namespace. Azure has no such request. */
function isReset({ kind }: Resource): boolean {
  return kind === "messages" || kind === "everything" || kind === "reset";
}

/** A named namespace is open only if the emulator's key opens it, so the usual check runs on a token with that key. */
function tokenOfTest(namespace: string | undefined): string {
  return namespace === undefined ? "" : emulatorToken(namespace, Date.now() + OWN_TOKEN_LIFETIME_MS);
}

/** The key name in the parameter `namespace`. @throws Refused */
function namespaceIn(query: URLSearchParams): string | undefined {
  const [name, ...others] = query.getAll("namespace");
  if (name === undefined || (others.length === 0 && /^[a-z0-9][\w.-]{0,49}$/i.test(name))) return name;
  throw invalid("the parameter 'namespace' must be one key name of 1 to 50 letters, digits, dots, - and _");
}

/** Azure's wording for a token without the right Manage, which programs match. */
function needsManage(method: string | undefined, { kind }: Resource): string {
  if (kind === "subscription" || kind === "subscriptions") {
    const verb = method === "GET" ? "Get" : method === "DELETE" ? "Delete" : "CreateOrUpdate";
    const operation = kind === "subscriptions" ? "EnumerateSubscriptions" : `${verb}Subscription`;
    return `401 SubCode=40100: Unauthorized : Unauthorized access for '${operation}' operation.`;
  }
  if (method === "GET") return "Manage,EntityRead claims required for this operation.";
  return `Authorization failed for specified action: Manage,Entity${method === "DELETE" ? "Delete" : "Write"}.`;
}

/** Each forwarding property, and the header with the token for its target. */
const FORWARDING = [
  ["ForwardTo", "servicebussupplementaryauthorization"],
  ["ForwardDeadLetteredMessagesTo", "servicebusdlqsupplementaryauthorization"],
] as const;

/** The name of the key that signed the token, for the per-user connection limit. */
export function keyNameOf(token: string): string {
  return /(?:^|[ &])skn=([^&]*)/.exec(token)?.[1] ?? "";
}

/** The key or the identity of a token that was verified. */
function actorOf(token: string): string {
  const [, claims] = /^(?:Bearer )?[\w-]+\.([\w-]+)\.[\w-]*$/i.exec(token) ?? [];
  if (claims === undefined) return keyNameOf(token);
  const { oid, sub } = JSON.parse(Buffer.from(claims, "base64url").toString());
  return String(oid ?? sub);
}

/** The requested page, and a function that detects a next page from one extra item. */
function pageOf(query: URLSearchParams) {
  const number = (name: string, otherwise: number): number => {
    const text = query.get(name);
    return text !== null && /^\d{1,9}$/.test(text) ? Number(text) : otherwise;
  };
  const skip = number("$skip", 0);
  const top = Math.min(Math.max(number("$top", PAGE_SIZE), 1), PAGE_SIZE);
  const next = <T>(found: readonly T[]): { readonly entries: readonly T[]; readonly next: Feed["next"] } => ({
    entries: found.slice(0, top),
    next: found.length > top ? { skip: skip + top, top } : undefined,
  });
  return { page: { skip, top: top + 1 }, next };
}

/** @throws Refused */
function descriptionIn(body: string): Element {
  const description = childrenOf(childOf(readXml(body), "content"))[0];
  if (description === undefined)
    throw invalid(`the body must be an Atom entry with a description and at most ${MAX_TAGS} tags`);
  return description;
}

/** @throws Refused */
function kindOf({ localName }: Element, resource: "entity" | "subscription"): EntityKind {
  const kinds: readonly EntityKind[] = resource === "entity" ? ["queue", "topic"] : ["subscription"];
  const kind = kinds.find((each) => DESCRIPTIONS[each] === localName);
  if (kind !== undefined) return kind;
  throw invalid(`the body has a ${localName}: send a ${kinds.map((each) => DESCRIPTIONS[each]).join(" or a ")}`);
}

/** @throws Refused */
function ruleIn(description: Element, name: string): RuleDescription {
  const rule = readRule(description, name);
  if (typeof rule === "string") throw invalid(rule);
  return rule;
}

function ruleEntry(rule: RuleDescription, subscription: string): Entry {
  const { name: title, createdAt } = rule;
  const path = `${subscription}/Rules/${title}`;
  return { title, path, createdAt, updatedAt: createdAt, description: ruleNode(rule) };
}

function entryOf({ path, createdAt, updatedAt }: AdministeredEntity, description: Entry["description"]): Entry {
  return { title: splitSubscription(path)?.[1] ?? path, path, createdAt, updatedAt, description };
}

function feed(content: Feed, origin: Origin): Answer {
  return { status: 200, type: "feed", body: writeFeed(content, origin) };
}

function nothing(origin: Origin): Answer {
  return feed({ title: "Publicly Listed Services", path: "", entries: [] }, origin);
}

function failed(failure: AdministrationFailure, sentence: string): Refused {
  const [status, prefix] = STATUS[failure];
  return new Refused(status, `${prefix} ${sentence}`);
}

function invalid(sentence: string): Refused {
  return failed("invalid", `${sentence}.`);
}

function missing(name: string): Refused {
  return failed("not-found", `The messaging entity '${name}' could not be found.`);
}
