/**
 * LIKE. A pattern is an automaton whose states are the bits of a few integers (Shift-And, by Baeza-Yates and Gonnet):
 * each character of the value costs one step for every 32 characters of the pattern, whatever both hold. A regular
 * expression, or trying again after each `%`, can be made to take seconds by whoever chooses pattern and value.
 */

/** The longest pattern: as long as Azure's longest filter. */
export const PATTERN_MAX = 1024;

export type Pattern = (value: string) => boolean;

/**
 * The pattern as a function: `%` is any run of characters, `_` any one, a character after `escaping` itself; a
 * character is a code point. Undefined where the pattern is no string, is too long or ends in its escape character, and
 * where what escapes is not one character.
 */
export function toPattern(pattern: unknown, escaping?: unknown): Pattern | undefined {
  if (typeof pattern !== "string" || pattern.length > PATTERN_MAX) return undefined;
  if (escaping !== undefined && (typeof escaping !== "string" || Array.from(escaping).length !== 1)) return undefined;
  // State n: the first n characters of the pattern are matched, a % not counted.
  const words = (pattern.length >> 5) + 1;
  const stays = new Int32Array(words); // The states that any character leaves as they are: those before a %.
  const any = new Int32Array(words); // Those that any character leads on from: those before a _.
  const by = new Map<number, Int32Array>(); // Those that a certain character leads on from.
  let length = 0;
  let escaped = false;
  for (const character of pattern) {
    if (!escaped && character === escaping) {
      escaped = true;
    } else if (!escaped && character === "%") {
      add(stays, length);
    } else {
      const point = character.codePointAt(0) ?? 0;
      const leads = !escaped && character === "_" ? any : (by.get(point) ?? new Int32Array(words));
      if (leads !== any) by.set(point, leads);
      add(leads, length++);
      escaped = false;
    }
  }
  if (escaped) return undefined;
  for (const leads of by.values())
    for (const [word, states] of any.entries()) leads[word] = (leads[word] ?? 0) | states;
  const settled = has(stays, length); // After a last % nothing can go wrong any more.

  return (value) => {
    const states = new Int32Array(words);
    add(states, 0);
    for (let index = 0; index < value.length; index++) {
      if (settled && has(states, length)) return true;
      const point = value.codePointAt(index) ?? 0;
      if (point > 0xffff) index++;
      const leads = by.get(point) ?? any;
      let carry = 0;
      let alive = 0;
      for (let word = 0; word < words; word++) {
        const state = states[word] ?? 0;
        const moves = state & (leads[word] ?? 0);
        const next = (moves << 1) | carry | (state & (stays[word] ?? 0));
        states[word] = next;
        carry = moves >>> 31;
        alive |= next;
      }
      if (alive === 0) return false;
    }
    return has(states, length);
  };
}

function add(states: Int32Array, state: number): void {
  states[state >> 5] = (states[state >> 5] ?? 0) | (1 << (state & 31));
}

function has(states: Int32Array, state: number): boolean {
  return ((states[state >> 5] ?? 0) & (1 << (state & 31))) !== 0;
}
