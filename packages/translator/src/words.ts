/**
 * The words of a routing or binding key as subject words, and back.
 *
 * A key that HIP §2 allows is its own spelling. In any other key `#XX` stands for an octet that no literal subject word
 * holds (whitespace, a control character, `*`, `#`, `>`), and `#` alone for an empty word. No allowed key has a `#`, so
 * no two keys share a spelling, and none that is allowed changes its own.
 */
import { type Fault, refuse } from "./fault.ts";

// U+FFFD is what malformed UTF-8 decodes to: two different malformed keys would be one subject.
const WORD = "[^\\s\\p{Cc}\\p{Cs}\\uFFFD.*#>]+";
const LITERAL_WORD: RegExp = new RegExp(`^${WORD}$`, "u");
const LITERAL_KEY: RegExp = new RegExp(`^${WORD}(?:\\.${WORD})*$`, "u");
const ESCAPED = /[\s\p{Cc}*#>]/gu;
const ESCAPES = /(?:#[0-9A-F]{2})+/g;
const CONTROL = /\p{Cc}/u;
const MALFORMED = /[\p{Cs}\uFFFD]/u;

/** Whether the word is a subject word that NATS takes literally. */
export function isLiteralWord(word: string): boolean {
  return LITERAL_WORD.test(word);
}

/** Whether a key that is not empty is a list of literal subject words. */
export function isLiteralKey(key: string): boolean {
  return LITERAL_KEY.test(key);
}

/** A word of a key as a subject word. */
export function escapeWord(word: string): string {
  return word === "" ? "#" : word.replace(ESCAPED, (character) => escapeOctets(character, "#"));
}

/** The key whose subject words these are. A word that {@link escapeWord} never returns is read as it stands. */
export function unescapeKey(words: string): string {
  // An empty key has no words: this is a native publisher's.
  if (words === "#") return words;
  return words.includes("#") ? words.split(".").map(unescapeWord).join(".") : words;
}

function unescapeWord(word: string): string {
  if (word === "#") return "";
  const key = word.replace(ESCAPES, (run) => unescapeOctets(run, "#"));
  return escapeWord(key) === word ? key : word;
}

/** The octets of a character in UTF-8, each as the mark and two hexadecimal digits. */
export function escapeOctets(character: string, mark: "#" | "="): string {
  const encoded = encodeURIComponent(character);
  if (encoded.startsWith("%")) return encoded.replaceAll("%", mark);
  return `${mark}${character.charCodeAt(0).toString(16).toUpperCase()}`;
}

/** Reverses {@link escapeOctets}. Octets that are not UTF-8 stay as they are. */
export function unescapeOctets(run: string, mark: "#" | "="): string {
  try {
    return decodeURIComponent(run.replaceAll(mark, "%"));
  } catch {
    return run;
  }
}

/** Why this text can be no name, and no key of HIP §2. */
export function textFault(code: Fault["code"], what: string, text: string): Fault | undefined {
  if (CONTROL.test(text)) {
    return refuse(code, what, text, " contains a control character, which a subject cannot; leave it out");
  }
  return encodingFault(code, what, text);
}

/** Why no subject can stand for this key, however it is spelled. */
export function encodingFault(code: Fault["code"], what: string, text: string): Fault | undefined {
  if (MALFORMED.test(text)) return refuse(code, what, text, " is not valid UTF-8; encode it as UTF-8");
  return undefined;
}
