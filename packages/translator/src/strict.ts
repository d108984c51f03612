/**
 * Checks names and keys against HIP §2 and §2.1: names of one plain word, literal routing keys, and only whole words as
 * wildcards. Others can be translated too (`names.ts`, `words.ts`), so each refusal names the gateway setting that
 * allows them.
 */
import { type Fault, refuse, refuseWithoutProfile } from "./fault.ts";
import type { ExchangeKind, Named } from "./names.ts";
import { isLiteralKey, isLiteralWord, textFault } from "./words.ts";

/**
 * Which names and keys clients may use. `strict`: those of these checks. `escaped`: all that can be translated.
 */
export type NameRule = "strict" | "escaped";

const NAME = /^[A-Za-z0-9_-]{1,128}$/;
const FOREIGN = /[^A-Za-z0-9_-]/u;

/** Names a flag too, because the test broker ignores the environment. */
function refuseUnescaped(code: Fault["code"], before: string, named: string, after: string): Fault {
  return refuseWithoutProfile(code, before, named, after, " (--profile) or AMQP_NAMES=escaped");
}

/** 406 for a name other than `[A-Za-z0-9_-]`, 1 to 128 characters, and for an exchange `_`. HIP §2. */
export function checkName(what: Named, name: string): Fault | undefined {
  const subject = `${what} name `;
  if (NAME.test(name)) {
    if (what === "queue" || name !== "_") return undefined;
    return refuseUnescaped(406, subject, name, " is the subject word of the default exchange; choose another name");
  }
  if (name === "") return refuse(406, subject, name, " is empty; use 1 to 128 of A-Z a-z 0-9 _ -");
  const rule = FOREIGN.test(name) ? "is not one word of a NATS subject" : "is longer than 128 characters";
  return refuseUnescaped(406, subject, name, ` ${rule}; use 1 to 128 of A-Z a-z 0-9 _ - (no dots)`);
}

/** 406 for a published key that is not literal: with an empty word, whitespace, or any of `* # >`. HIP §2. */
export function checkRoutingKey(key: string): Fault | undefined {
  if (key === "" || isLiteralKey(key)) return undefined;
  const rule = " holds one of * # >, and a published key is literal; leave them out";
  return spellingFault(406, "routing key ", key) ?? refuseUnescaped(406, "routing key ", key, rule);
}

/** 540 for a binding key with a wildcard where NATS has none, an empty word or whitespace. HIP §2.1, §4. */
export function checkBindingKey(kind: ExchangeKind, key: string): Fault | undefined {
  if (kind === "fanout" || key === "" || isLiteralKey(key)) return undefined;
  const what = "binding key ";
  const fault = spellingFault(540, what, key);
  if (fault !== undefined) return fault;
  if (kind === "direct") {
    const rule = " holds one of * # >, and direct matches literally; use a topic exchange";
    return refuseUnescaped(540, what, key, rule);
  }
  const odd = key.split(".").find((word) => word !== "*" && word !== "#" && !isLiteralWord(word));
  if (odd === undefined) return undefined;
  if (odd.includes(">")) {
    const rule = " holds >, NATS's own wildcard; use # as the last word for the rest of a key";
    return refuseUnescaped(540, what, key, rule);
  }
  const rule = " has a wildcard inside a word, which NATS cannot match; make it its own word";
  return refuseUnescaped(540, what, key, rule);
}

/** The rule that a key's characters break wherever they stand; undefined when only a wildcard can be at fault. */
function spellingFault(code: Fault["code"], what: string, key: string): Fault | undefined {
  const fault = textFault(code, what, key);
  if (fault !== undefined) return fault;
  if (/\s/u.test(key)) {
    return refuseUnescaped(code, what, key, " contains whitespace, which a subject cannot; use - or _ instead");
  }
  if (!key.split(".").includes("")) return undefined;
  return refuseUnescaped(code, what, key, " has an empty word, which a subject cannot have; leave out doubled dots");
}
