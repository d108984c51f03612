/** Reads the `-application name value` arguments of Erlang's command line as the terms of a configuration file. */
import type { Given } from "../sources/gather.ts";
import { bad } from "../sources/values.ts";
import { OPAQUE, parseTerm, type Term } from "./erlang-terms.ts";

/** The other flags configure Erlang's runtime. */
const APPLICATION_FLAG = /^-(rabbit\w*|ssl)$/;
const LOADING_FLAG = /^-(config|configfd|args_file|eval|run|s)$/;

/** `hasOtherFlags`: some arguments are for the runtime. @throws BadSetting */
export function parseArguments(source: Given): { readonly sections: Term; readonly hasOtherFlags: boolean } {
  // A compose file's list of variables keeps the quotes around a value.
  const line = source.text.trim().replace(/^(["'])(.*)\1$/s, "$2");
  const sections: Term[] = [];
  let hasOtherFlags = false;
  for (const part of line.split(/\s(?=[-+][a-z])/i)) {
    const [flag = "", ...words] = wordsOf(part.replace(/\\(["'])/g, "$1"));
    if (LOADING_FLAG.test(flag))
      throw bad(source, `loads settings or code with ${flag}`, { instead: "move the settings to advanced.config" });
    const pairs = words.flatMap((word, at) =>
      at % 2 === 0 ? [] : { tuple: [toTerm(words[at - 1] ?? ""), toTerm(word)] },
    );
    if (APPLICATION_FLAG.test(flag) && pairs.length > 0) sections.push({ tuple: [flag.slice(1), pairs] });
    else hasOtherFlags = true;
  }
  return { sections, hasOtherFlags };
}

/** Splits at the blanks outside quotes and brackets. */
function wordsOf(text: string): readonly string[] {
  const words: string[] = [""];
  let depth = 0;
  for (const [token] of text.matchAll(/"[^"]*"|'[^']*'|./gs)) {
    if (token === "[" || token === "{") depth++;
    if (token === "]" || token === "}") depth--;
    if (depth <= 0 && /^\s/.test(token)) words.push("");
    else words[words.length - 1] += token;
  }
  return words.filter((word) => word !== "");
}

/** Shells and compose files add or remove quotes, so a word that is no term counts as a text. */
function toTerm(word: string): Term {
  const text = word.replace(/^'(.*)'$/s, "$1");
  const isCompound = /^[[{<#]/.test(text);
  if (!isCompound && !/^[\d_#]+$/.test(text)) return text.replace(/^["'\\]+|(?<!["'\\])["'\\]+$/g, "");
  try {
    return parseTerm(text);
  } catch {
    return OPAQUE;
  }
}
