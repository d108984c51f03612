/** The ready messages of a priority level, in the order of the stream. */

interface Listed {
  readonly sequence: number;
  readonly bodyBytes: number;
}

const MIN_COMPACTED_ENTRIES = 1_024;

/** Entries by ascending sequence. New ones are appended, and requeued ones return near the head. */
export class ReadyList<Entry extends Listed> {
  bytes: number = 0;
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  /** Entries that were added out of order. They are merged together, when one behind the head is needed. */
  #unmerged: Entry[] = [];
  /** The lowest entry of all, while some are unmerged. Each arrival reads the head, and must not cause a merge. */
  #lowest: Entry | undefined;

  get length(): number {
    return this.#entries.length - this.#head + this.#unmerged.length;
  }

  at(index: number): Entry | undefined {
    if (this.#lowest !== undefined) {
      if (index === 0) return this.#lowest;
      this.#merge();
    }
    return this.#entries[this.#head + index];
  }

  add(entry: Entry): void {
    this.bytes += entry.bodyBytes;
    const entries = this.#entries;
    if (entries.length === 0 || (entries[entries.length - 1] as Entry).sequence < entry.sequence) {
      entries.push(entry);
      return;
    }
    const first = this.at(0) as Entry;
    this.#lowest = first.sequence < entry.sequence ? first : entry;
    this.#unmerged.push(entry);
  }

  removeAt(index: number): void {
    if (this.#lowest !== undefined) this.#merge();
    this.bytes -= (this.at(index) as Entry).bodyBytes;
    const entries = this.#entries;
    if (index * 2 > this.length) {
      entries.splice(this.#head + index, 1);
      return;
    }
    for (let at = this.#head + index; at > this.#head; at--) entries[at] = entries[at - 1];
    entries[this.#head++] = undefined;
    if (this.#head === entries.length) entries.length = 0;
    else if (this.#head > MIN_COMPACTED_ENTRIES && this.#head * 2 > entries.length) entries.splice(0, this.#head);
    else return;
    this.#head = 0;
  }

  remove(entry: Entry): void {
    this.removeAt(this.countUpTo(entry.sequence) - 1);
  }

  countUpTo(sequence: number): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.at(middle) as Entry).sequence <= sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Merges from the nearer end, so that the cost does not depend on the entries beyond the added ones. */
  #merge(): void {
    const added = this.#unmerged.sort((a, b) => a.sequence - b.sequence);
    this.#unmerged = [];
    this.#lowest = undefined;
    const before = this.countUpTo((added.at(-1) as Entry).sequence);
    const behind = this.length - this.countUpTo((added[0] as Entry).sequence);
    if (before < behind) this.#mergeAtHead(added);
    else this.#mergeAtTail(added);
  }

  #mergeAtHead(added: readonly Entry[]): void {
    if (this.#head < added.length) {
      const room = added.length + (this.length >> 2);
      this.#entries = new Array<Entry | undefined>(room).fill(undefined).concat(this.#entries);
      this.#head += room;
    }
    const entries = this.#entries;
    let from = this.#head;
    this.#head -= added.length;
    let to = this.#head;
    for (const entry of added) {
      while ((entries[from] as Entry).sequence < entry.sequence) entries[to++] = entries[from++];
      entries[to++] = entry;
    }
  }

  #mergeAtTail(added: readonly Entry[]): void {
    const entries = this.#entries;
    let from = entries.length - 1;
    for (const entry of added) entries.push(entry);
    let to = entries.length - 1;
    for (const entry of added.toReversed()) {
      while (from >= this.#head && (entries[from] as Entry).sequence > entry.sequence) entries[to--] = entries[from--];
      entries[to--] = entry;
    }
  }
}
