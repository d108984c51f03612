/** Finds the suggestion for messages that ask `did you mean …?`. */
import { closestMatch } from "leven";

/** The most similar name; undefined if more than three letters, or more than half, differ. */
export function nearest(word: string, names: Iterable<string>): string | undefined {
  return closestMatch(word, [...names], { maxDistance: maxTypos(word) });
}

/** The largest edit distance that counts as a misspelling of the word. */
export function maxTypos(word: string): number {
  return Math.min(3, Math.floor(word.length / 2));
}
