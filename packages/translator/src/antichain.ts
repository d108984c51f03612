/**
 * Reduces filters to an antichain: the same union, without filters that another one covers. A queue's consumer needs
 * this, because JetStream refuses a filter that is a subset of another (error 10138), although it accepts partial
 * overlaps.
 */

interface Node {
  readonly words: Map<string, Node>;
  /** The filter that ends here, if one does. */
  filter: string | undefined;
}

/**
 * Whether every subject that filter `a` matches is matched by filter `b` too: what JetStream calls a subset. Equal
 * filters are subsets of one another; `a` is none of `a.>`, since `>` wants one word more.
 */
export function isSubset(a: string, b: string): boolean {
  const inner = a.split(".");
  const outer = b.split(".");
  for (const [position, word] of outer.entries()) {
    const other = inner[position];
    if (other === undefined) return false;
    if (word === ">" && position === outer.length - 1) return true;
    if (word === "*" ? isRest(inner, position) : word !== other) return false;
  }
  return inner.length === outer.length;
}

/** Whether some subject is matched by both filters. */
export function intersects(a: string, b: string): boolean {
  const one = a.split(".");
  const two = b.split(".");
  for (let position = 0; ; position++) {
    const x = one[position];
    const y = two[position];
    // `>` wants at least one word where it stands.
    if (x === undefined || y === undefined) return x === y;
    if (isRest(one, position) || isRest(two, position)) return true;
    if (x !== y && x !== "*" && y !== "*") return false;
  }
}

/**
 * Whether no two of these filters, an antichain, match one subject: a message then matches one filter at most. In an
 * antichain two filters can meet only where both hold a wildcard.
 */
export function isDisjoint(filters: readonly string[]): boolean {
  const wild = filters.filter((filter) => /(?:^|\.)(?:\*|>)(?:\.|$)/.test(filter));
  return wild.every((filter, place) => wild.slice(place + 1).every((other) => !intersects(filter, other)));
}

/**
 * The filters without those that are a subset of another one, sorted by code unit, none repeated: what JetStream takes
 * as a consumer's filters. The union is unchanged, and the result does not depend on the order of the input. One walk
 * through a trie for each filter: 10,000 filters take tens of milliseconds. A walk branches where a literal and a `*`
 * stand side by side, so 10,000 filters chosen to be slow (one literal prefix under every mix of `a` and `*`) take
 * seconds: whoever takes bindings from strangers bounds their number.
 */
export function antichain(filters: Iterable<string>): string[] {
  const sorted = [...new Set(filters)].sort(byCodeUnit);
  if (sorted.length < 2) return sorted;
  const root: Node = { words: new Map(), filter: undefined };
  for (const filter of sorted) insert(root, filter);
  return sorted.filter((filter) => !isCovered(root, filter.split("."), 0, filter));
}

function byCodeUnit(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

function insert(root: Node, filter: string): void {
  let node = root;
  for (const word of filter.split(".")) {
    let next = node.words.get(word);
    if (next === undefined) {
      next = { words: new Map(), filter: undefined };
      node.words.set(word, next);
    }
    node = next;
  }
  node.filter = filter;
}

/**
 * Whether a filter below `node`, other than the filter itself, holds everything that the words from `position` on do.
 */
function isCovered(node: Node, words: readonly string[], position: number, self: string): boolean {
  const word = words[position];
  if (word === undefined) return node.filter !== undefined && node.filter !== self;
  const rest = node.words.get(">")?.filter;
  if (rest !== undefined && rest !== self) return true;
  if (isRest(words, position)) return false;
  const one = node.words.get("*");
  if (one !== undefined && isCovered(one, words, position + 1, self)) return true;
  const same = word === "*" ? undefined : node.words.get(word);
  return same !== undefined && isCovered(same, words, position + 1, self);
}

function isRest(words: readonly string[], position: number): boolean {
  return words[position] === ">" && position === words.length - 1;
}
