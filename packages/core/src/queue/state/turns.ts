/**
 * Whose turn it is among the consumers of a queue: those of the highest priority that have credit, one after the other.
 */
export interface Member {
  readonly priority: number;
  /** How many messages its client is ready for. */
  readonly wanted: number;
  /** Whether it can take one now. A member that wants messages and has no room gets it soon. */
  readonly hasRoom: boolean;
}

class RoundRobin<T extends Member> {
  readonly priority: number;
  readonly #ring: T[] = [];
  /** Members that want nothing, which may be thousands. */
  readonly #resting: Set<T> = new Set<T>();
  /** Whose turn is next. */
  #at = 0;

  constructor(priority: number) {
    this.priority = priority;
  }

  get size(): number {
    return this.#ring.length + this.#resting.size;
  }

  wanted(enough: number): number {
    let wanted = 0;
    let at = 0;
    while (at < this.#ring.length && wanted < enough) {
      const own = (this.#ring[at] as T).wanted;
      if (own > 0) at++;
      else this.#rest(at);
      wanted += own;
    }
    return wanted;
  }

  /** Joins at the end: every other member has its turn first. */
  add(member: T): void {
    this.#ring.splice(this.#at++, 0, member);
  }

  remove(member: T): void {
    const place = this.#ring.indexOf(member);
    if (place >= 0) this.#rest(place);
    this.#resting.delete(member);
  }

  wake(member: T): void {
    if (this.#resting.delete(member)) this.add(member);
  }

  /** Chooses the member whose turn it is. `wait`: a member that accepts the message will have room soon. */
  next(accepts: ((member: T) => boolean) | undefined): T | "wait" | undefined {
    let result: "wait" | undefined;
    for (let left = this.#ring.length; left > 0; left--) {
      if (this.#at >= this.#ring.length) this.#at = 0;
      const member = this.#ring[this.#at] as T;
      if (member.wanted === 0) {
        this.#rest(this.#at);
        continue;
      }
      this.#at++;
      if (accepts?.(member) === false) continue;
      if (member.hasRoom) return member;
      result = "wait";
    }
    return result;
  }

  #rest(place: number): void {
    this.#resting.add(this.#ring.splice(place, 1)[0] as T);
    if (place < this.#at) this.#at--;
  }
}

export class Turns<T extends Member> {
  /** The highest priority first; nearly always there is one. */
  #rings: RoundRobin<T>[] = [];
  /** While this is set, no member counts as wanting a message. */
  isPaused: boolean = false;

  /** Returns the total that the members want. Once the total reaches `enough`, further members are not asked. */
  wanted(enough: number): number {
    if (this.isPaused) return 0;
    let wanted = 0;
    for (const ring of this.#rings) wanted += ring.wanted(enough - wanted);
    return Math.min(wanted, enough);
  }

  add(member: T): void {
    let ring = this.#rings.find(({ priority }) => priority === member.priority);
    if (ring === undefined) {
      ring = new RoundRobin<T>(member.priority);
      this.#rings = [...this.#rings, ring].sort((a, b) => b.priority - a.priority);
    }
    ring.add(member);
  }

  remove(member: T): void {
    for (const ring of this.#rings) ring.remove(member);
    this.#rings = this.#rings.filter(({ size }) => size > 0);
  }

  /** A member may want messages again. */
  wake(member: T): void {
    for (const ring of this.#rings) ring.wake(member);
  }

  /** The member that gets the next message; it goes to the end of its ring. */
  next(accepts?: (member: T) => boolean): T | "wait" | undefined {
    if (this.isPaused) return undefined;
    for (const ring of this.#rings) {
      const member = ring.next(accepts);
      if (member !== undefined) return member;
    }
    return undefined;
  }
}
