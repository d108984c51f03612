/**
 * Finds the topic patterns that match a routing key, in a time that does not depend on the number of other patterns.
 */

interface Node<T> {
  readonly children: Map<string, Node<T>>;
  /** The node of a `#`, which takes any number of words. */
  readonly isHash: boolean;
  value?: T;
}

const wordsOf = (key: string): readonly string[] => (key === "" ? [] : key.split("."));

export class PatternIndex<T> {
  readonly #root: Node<T> = { children: new Map(), isHash: false };

  set(pattern: string, value: T): void {
    let node = this.#root;
    for (const word of wordsOf(pattern))
      node = node.children.getOrInsertComputed(word, () => ({ children: new Map(), isHash: word === "#" }));
    node.value = value;
  }

  matching(key: string): readonly T[] {
    let nodes = withHashes(new Set([this.#root]));
    for (const word of wordsOf(key)) {
      const next = new Set<Node<T>>();
      for (const node of nodes)
        for (const each of [node.children.get(word), node.children.get("*"), node.isHash ? node : undefined])
          if (each !== undefined) next.add(each);
      nodes = withHashes(next);
    }
    return [...nodes].flatMap(({ value }) => (value === undefined ? [] : [value]));
  }
}

/** Adds the nodes behind a `#` that takes no word. The loop also visits those. */
function withHashes<T>(nodes: Set<Node<T>>): Set<Node<T>> {
  for (const { children } of nodes) {
    const hash = children.get("#");
    if (hash !== undefined) nodes.add(hash);
  }
  return nodes;
}
