/** The ready messages of a priority level, in the order of the stream. */

interface Listed {
  readonly sequence: number;
  readonly bodyBytes: number;
}

/** Beyond this distance from the head, an insertion sorts the list instead of moving the entries before it. */
const MAX_MOVED_ENTRIES = 256;
const MIN_COMPACTED_ENTRIES = 1_024;

/** Entries by ascending sequence. New ones are appended, and requeued ones return near the head. */
export class ReadyList<Entry extends Listed> {
  bytes: number = 0;
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  /** Set while the list is not sorted: its lowest entry. Each arrival reads the head, and must not cause a sort. */
  #lowest: Entry | undefined;

  get length(): number {
    return this.#entries.length - this.#head;
  }

  at(index: number): Entry | undefined {
    if (this.#lowest !== undefined) {
      if (index === 0) return this.#lowest;
      this.#sort();
    }
    return this.#entries[this.#head + index];
  }

  add(entry: Entry): void {
    this.bytes += entry.bodyBytes;
    const entries = this.#entries;
    const isLast = this.length === 0 || (entries[entries.length - 1] as Entry).sequence < entry.sequence;
    const bound = entries[Math.min(entries.length - 1, this.#head + MAX_MOVED_ENTRIES)] as Entry;
    if (isLast || this.#lowest !== undefined || this.#head === 0 || bound.sequence < entry.sequence) {
      if (!isLast) {
        const first = this.at(0) as Entry;
        this.#lowest = first.sequence < entry.sequence ? first : entry;
      }
      entries.push(entry);
      return;
    }
    let at = --this.#head;
    while ((entries[at + 1] as Entry).sequence < entry.sequence) {
      entries[at] = entries[at + 1];
      at++;
    }
    entries[at] = entry;
  }

  removeAt(index: number): void {
    if (this.#lowest !== undefined) this.#sort();
    this.bytes -= (this.at(index) as Entry).bodyBytes;
    const entries = this.#entries;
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

  #sort(): void {
    this.#entries = (this.#entries.slice(this.#head) as Entry[]).sort((a, b) => a.sequence - b.sequence);
    this.#head = 0;
    this.#lowest = undefined;
  }
}
