/**
 * The rights that a token's scopes give, as in RabbitMQ's OAuth 2 plugin: `read:VHOST/NAME` or
 * `write:VHOST/EXCHANGE/KEY`.
 */

import { unescape as unescapeQuery } from "node:querystring";
import { Cache } from "@amqp/util";

/** The rights of a token's bearer. */
export interface Scopes {
  /** Whether any scope names the virtual host. */
  admit(vhost: string): boolean;
  /** With a `key`, for a topic exchange: only a scope with a third part permits it. */
  permit(right: string, vhost: string, name: string, key?: string): boolean;
}

interface Pattern {
  /** The literal text before its first `*`. */
  readonly start: string;
  matches(text: string): boolean;
}

interface Grant {
  readonly right: string;
  readonly name: Pattern;
  readonly key: Pattern | undefined;
}

/** Clients choose the names, so a full cache is emptied. */
const MAX_CACHED = 256;

/** `scopes` are without their prefix. `{vhost}`, and the name of a claim in braces, stand for that value. */
export function toScopes(scopes: readonly string[], claims: Readonly<Record<string, unknown>>): Scopes {
  const grants = scopes.flatMap((scope) => {
    const [, right, vhost = "", name = "", key] =
      /^(configure|write|read):([^/]*)\/([^/]*)(?:\/([^/]*))?$/.exec(scope) ?? [];
    return right === undefined ? [] : [{ right, vhost, name, key }];
  });
  const compile = (pattern: string, vhost: string): Pattern => {
    // A value is inserted literally: a `*` in a claim must not widen the scope.
    const expand = (part: string): string =>
      part
        .split(/\{([^{}]*)\}/)
        .map((piece, at) => {
          if (at % 2 === 0) return decode(piece);
          const value = piece === "vhost" ? vhost : claims[piece];
          return typeof value === "string" ? value : piece;
        })
        .join("");
    return toPattern(pattern.split("*").map(expand));
  };
  const inVhost = cached((vhost) => {
    const all = grants
      .filter((grant) => compile(grant.vhost, vhost).matches(vhost))
      .map(
        ({ right, name, key }): Grant => ({
          right,
          name: compile(name, vhost),
          key: key === undefined ? undefined : compile(key, vhost),
        }),
      );
    return {
      isAdmitted: all.length > 0,
      on: cached((name) => toCheck(all.filter((grant) => grant.name.matches(name)))),
    };
  });
  return {
    admit: (vhost) => inVhost(vhost).isAdmitted,
    permit: (right, vhost, name, key) => inVhost(vhost).on(name)(right, key),
  };
}

/** Whether the text matches a pattern that is written as in a scope, without variables. */
export function matchesWildcard(pattern: string, text: string): boolean {
  return toPattern(pattern.split("*").map(decode)).matches(text);
}

function decode(part: string): string {
  return unescapeQuery(part.replaceAll("+", " "));
}

/**
 * Checks the grants of one queue or exchange. They are found by the start of a key, so that a publish does not try
 * each.
 */
function toCheck(grants: readonly Grant[]): (right: string, key: string | undefined) => boolean {
  const rights = new Set(grants.map(({ right }) => right));
  const byStart = Map.groupBy(grants, ({ key }) => key?.start ?? "");
  const lengths = [...new Set(byStart.keys().map(({ length }) => length))];
  return (right, key) =>
    key === undefined
      ? rights.has(right)
      : lengths.some((length) =>
          byStart.get(key.slice(0, length))?.some((grant) => grant.right === right && grant.key?.matches(key)),
        );
}

function cached<T>(compute: (key: string) => T): (key: string) => T {
  const values = new Cache<T>(MAX_CACHED);
  return (key) => {
    let value = values.get(key);
    if (value !== undefined) return value;
    value = compute(key);
    values.set(key, value);
    return value;
  };
}

/** Matches a text that consists of these parts, with anything between them. */
function toPattern([first = "", ...others]: readonly string[]): Pattern {
  const last = others.pop();
  if (last === undefined) return { start: first, matches: (text) => text === first };
  const matches = (text: string): boolean => {
    if (!text.startsWith(first) || !text.endsWith(last)) return false;
    let at = first.length;
    for (const part of others) {
      const found = text.indexOf(part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return at <= text.length - last.length;
  };
  return { start: first, matches };
}
