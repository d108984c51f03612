// A model of one JetStream stream, with conditional batches, rollups, message lifetimes, schedules and its size in
// bytes.

export interface Published {
  readonly subject: string;
  /** The header block; empty if there is none. */
  readonly head: string;
  readonly data: Buffer;
}

export interface Stored extends Published {
  readonly sequence: number;
  readonly time: number;
}

/** NATS looks for due schedules and expired messages four times a second. */
const TICK_MS = 250;
const patterns = new Map<string, RegExp>();

export function matches(filter: string, subject: string): boolean {
  if (!filter.includes("*") && !filter.endsWith(">")) return filter === subject;
  const source = () => filter.replace(/[.$]/g, "\\$&").replaceAll("*", "[^.]+").replace(/>$/, ".+");
  if (!patterns.has(filter)) patterns.set(filter, new RegExp(`^${source()}$`));
  return patterns.get(filter)?.test(subject) === true;
}

export function headerOf({ head }: Pick<Published, "head">, name: string): string | undefined {
  const start = head.indexOf(`\r\n${name}: `);
  return start < 0 ? undefined : head.slice(start + name.length + 4, head.indexOf("\r", start + 2));
}

export function withHeaders(head: string, headers: Record<string, string | number>): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `${head.slice(0, -2) || "NATS/1.0\r\n"}${lines.join("")}\r\n`;
}

export const refusal = (err_code: number, description: string) => ({ error: { code: 400, err_code, description } });

/** The size of a message in the file store. */
const sizeOf = ({ subject, head, data }: Published) =>
  30 + subject.length + ((head && 4 + head.length) || 0) + data.length;

export class ModelStream {
  readonly created = new Date(Date.now()).toISOString();
  readonly messages = new Map<number, Stored>();
  readonly name: string;
  last = 0;
  bytes = 0;
  onStored: () => void = () => undefined;
  onRemoved: (sequence: number) => void = () => undefined;
  readonly #batches = new Map<string, Published[]>();
  /** The sequences of the stored message ids. A run never outlasts the duplicate window with one write. */
  readonly #ids = new Map<string, number>();

  constructor(name: string) {
    this.name = name;
  }

  on(filter: string, from = 1): Stored[] {
    const found: Stored[] = [];
    if (from > this.last) return found;
    for (const message of this.messages.values())
      if (message.sequence >= from && matches(filter, message.subject)) found.push(message);
    return found;
  }

  /** Returns the answer to a publish; undefined within a batch. */
  publish(message: Published): object | undefined {
    const id = headerOf(message, "Nats-Batch-Id");
    if (id === undefined) return this.#commit([message]);
    const batch = [...(this.#batches.get(id) ?? []), message];
    this.#batches.delete(id);
    if (Number(headerOf(message, "Nats-Batch-Sequence")) !== batch.length)
      return this.#refusal(10176, "atomic publish batch is incomplete");
    if (headerOf(message, "Nats-Batch-Commit") !== undefined) return this.#commit(batch);
    this.#batches.set(id, batch);
    return undefined;
  }

  /** A restarted server has forgotten the unfinished batches. */
  restarted() {
    this.#batches.clear();
  }

  remove(sequence: number): boolean {
    const message = this.messages.get(sequence);
    if (message === undefined) return false;
    this.messages.delete(sequence);
    this.bytes -= sizeOf(message);
    this.onRemoved(sequence);
    return true;
  }

  purge(filter: string, below = Number.POSITIVE_INFINITY): number {
    return this.on(filter).filter(({ sequence }) => sequence < below && this.remove(sequence)).length;
  }

  #refusal(code: number, description: string): object {
    return { ...refusal(code, description), stream: this.name, seq: 0 };
  }

  #commit(batch: readonly Published[]): object {
    for (const [index, message] of batch.entries()) {
      const seq = this.#ids.get(headerOf(message, "Nats-Msg-Id") ?? "");
      if (seq !== undefined)
        return batch.length > 1
          ? this.#refusal(10201, "atomic publish batch contains duplicate message id")
          : { stream: this.name, seq, duplicate: true };
      const expected = headerOf(message, "Nats-Expected-Last-Subject-Sequence");
      if (expected === undefined) continue;
      const subject = headerOf(message, "Nats-Expected-Last-Subject-Sequence-Subject") ?? message.subject;
      if (batch.slice(0, index).some((earlier) => earlier.subject === subject))
        return this.#refusal(10164, "wrong last sequence");
      const found = this.on(subject).at(-1)?.sequence ?? 0;
      if (found !== Number(expected)) return this.#refusal(10071, `wrong last sequence: ${found}`);
    }
    for (const message of batch) this.#store(message);
    this.onStored();
    return { stream: this.name, seq: this.last };
  }

  #store(message: Published) {
    const stored = { ...message, sequence: ++this.last, time: Date.now() };
    const [id, ttl, schedule, scheduler, rollup] = ["Msg-Id", "TTL", "Schedule", "Scheduler", "Rollup"].map((name) =>
      headerOf(message, `Nats-${name}`),
    );
    if (rollup !== undefined) this.purge(message.subject);
    if (scheduler !== undefined) this.purge(scheduler);
    this.messages.set(stored.sequence, stored);
    this.bytes += sizeOf(stored);
    if (id !== undefined) this.#ids.set(id, stored.sequence);
    if (ttl !== undefined) afterTick(Number.parseInt(ttl, 10) * 1_000, () => this.remove(stored.sequence));
    if (schedule !== undefined)
      afterTick(Date.parse(schedule.slice("@at ".length)) - Date.now(), () => this.#fire(stored));
  }

  #fire(schedule: Stored) {
    if (!this.messages.has(schedule.sequence)) return;
    const kept = schedule.head.replace(/Nats-.*\r\n/g, "");
    const head = withHeaders(kept, { "Nats-Scheduler": schedule.subject, "Nats-Schedule-Next": "purge" });
    this.#commit([{ subject: headerOf(schedule, "Nats-Schedule-Target") ?? "", head, data: schedule.data }]);
  }
}

function afterTick(ms: number, run: () => void) {
  const dueMs = Math.max(0, ms);
  setTimeout(run, dueMs + TICK_MS - ((Date.now() + dueMs) % TICK_MS)).unref();
}
