/** The rights that a token's scopes give, as in RabbitMQ's OAuth 2 plugin: `read:VHOST/NAME` or `write:VHOST/EXCHANGE/KEY`. */
import { unescape as unescapeQuery } from "node:querystring";

/** What a bearer may do. */
export interface Scopes {
  /** Whether any scope names the virtual host. */
  admit(vhost: string): boolean;
  /** With a `key`, for a topic exchange: only a scope with a third part permits it. */
  permit(right: string, vhost: string, name: string, key?: string): boolean;
}

/** `scopes` are without their prefix. `{vhost}`, and the name of a claim in braces, stand for that value. */
export function toScopes(scopes: readonly string[], claims: Readonly<Record<string, unknown>>): Scopes {
  const grants = scopes.flatMap((scope) => {
    const [, right, vhost = "", name = "", key] =
      /^(configure|write|read):([^/]*)\/([^/]*)(?:\/([^/]*))?$/.exec(scope) ?? [];
    return right === undefined ? [] : [{ right, vhost, name, key }];
  });
  const matches = (pattern: string, vhost: string, text: string): boolean => {
    // A value is inserted literally: a `*` in a claim must not widen the scope.
    const expand = (part: string): string =>
      part
        .split(/\{([^{}]*)\}/)
        .map((piece, at) => {
          if (at % 2 === 0) return unescapeQuery(piece.replaceAll("+", " "));
          const value = piece === "vhost" ? vhost : claims[piece];
          return typeof value === "string" ? value : piece;
        })
        .join("");
    return matchesParts(pattern.split("*").map(expand), text);
  };
  return {
    admit: (vhost) => grants.some((grant) => matches(grant.vhost, vhost, vhost)),
    permit: (right, vhost, name, key) =>
      grants.some(
        (grant) =>
          grant.right === right &&
          matches(grant.vhost, vhost, vhost) &&
          matches(grant.name, vhost, name) &&
          (key === undefined || (grant.key !== undefined && matches(grant.key, vhost, key))),
      ),
  };
}

/** Whether the text consists of these parts, with anything between them. */
function matchesParts([first = "", ...others]: readonly string[], text: string): boolean {
  const last = others.pop();
  if (last === undefined) return text === first;
  let at = first.length;
  for (const part of others) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.startsWith(first) && text.endsWith(last) && at <= text.length - last.length;
}
