/**
 * Tells a misspelled routing key from another key of the same family, such as `order.updated` beside `order.created`.
 */
import leven from "leven";

/** Shorter words are codes, such as `eu` and `us`. */
const MIN_WORD_LENGTH = 4;
/** From this length on, a word may have two wrong letters. */
const LONG_WORD_LENGTH = 9;
const SEPARATOR = /[._:/ -]/;

const wordsOf = (key: string): readonly string[] => key.toLowerCase().split(SEPARATOR);
const lettersOf = (word: string): string => [...word].sort().join("");

/** Whether the key differs from the binding key only in case, in separators, or by a slip in one or two words. */
export function isMisspelling(key: string, bound: string): boolean {
  if (key === bound) return false;
  const words = wordsOf(key);
  const wanted = wordsOf(fillWildcards(bound.split("."), key.split(key.includes(".") ? "." : SEPARATOR)).join("."));
  if (words.join("") === wanted.join("")) return /[^*#.]/.test(bound);
  if (words.length !== wanted.length) return false;
  const wrong = [...words.keys()].filter((index) => words[index] !== wanted[index]);
  return wrong.length <= 2 && wrong.every((index) => isSlip(words[index] ?? "", wanted[index] ?? ""));
}

function fillWildcards(pattern: readonly string[], words: readonly string[]): readonly string[] {
  const filled: string[] = [];
  for (const [index, word] of pattern.entries()) {
    if (word === "#") filled.push(...words.slice(filled.length, words.length - (pattern.length - index - 1)));
    else filled.push(word === "*" ? (words[filled.length] ?? word) : word);
  }
  return filled;
}

function isSlip(word: string, wanted: string): boolean {
  const length = Math.max(word.length, wanted.length);
  // Numbers tell shards, tenants and versions apart.
  if (length < MIN_WORD_LENGTH || word.replace(/\D/g, "") !== wanted.replace(/\D/g, "")) return false;
  const distance = leven(word, wanted, { maxDistance: 3 });
  if (distance !== 2) return distance === 1;
  // A prefix makes an opposite: `subscribed` and `unsubscribed`.
  return (
    lettersOf(word) === lettersOf(wanted) || (length >= LONG_WORD_LENGTH && word.slice(0, 2) === wanted.slice(0, 2))
  );
}
