/** Notices that an exchange or a topic which used to deliver now drops everything. */

/** The number of dropped messages that the exchange or topic should have delivered, judging by its earlier share. */
const MIN_EXPECTED = 10;

export class Drought {
  /** The latest readings with a delivered and with a dropped message. */
  routedAt: number = 0;
  droppedAt: number = Number.NEGATIVE_INFINITY;
  /** The messages since the last one that was delivered. */
  dropped: number = 0;
  #totals: readonly [routed: number, dropped: number] = [0, 0];
  #share: number = 0;
  #since: number = 0;

  /** Records the totals, which fall when a gateway stops. */
  record(routed: number, dropped: number, at: number): void {
    const [routedBefore, droppedBefore] = this.#totals;
    this.#totals = [routed, dropped];
    if (dropped > droppedBefore) {
      if (this.dropped === 0) this.#since = at;
      this.dropped += dropped - droppedBefore;
      this.droppedAt = at;
    }
    if (routed <= routedBefore) return;
    this.#share = routed / (routed + dropped);
    this.routedAt = at;
    this.dropped = 0;
  }

  hasLasted(ms: number): boolean {
    return this.dropped * this.#share >= MIN_EXPECTED && this.droppedAt - this.#since >= ms;
  }
}
