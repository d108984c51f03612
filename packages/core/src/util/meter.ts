/**
 * Counts messages, and computes their rate where they pass. One timer serves all meters, and visits only those with
 * traffic.
 */

const WINDOW_MS = 5_000;

/** A total since the start, and its rise per second in the latest five seconds. */
export interface Metered {
  readonly count: number;
  readonly rate: number;
}

export class Meter {
  static readonly #active: Set<Meter> = new Set();
  readonly #parent: Meter | undefined;
  #count = 0;
  #countBefore = 0;
  #rate = 0;

  /** The parent counts this meter's messages too. */
  constructor(parent?: Meter) {
    this.#parent = parent;
  }

  add(count: number = 1): void {
    if (this.#count === this.#countBefore) {
      if (Meter.#active.size === 0) Meter.#startWindow();
      Meter.#active.add(this);
    }
    this.#count += count;
    this.#parent?.add(count);
  }

  read(): Metered {
    return { count: this.#count, rate: this.#rate };
  }

  static #startWindow(): void {
    const start = performance.now();
    setTimeout(() => {
      const seconds = (performance.now() - start) / 1000;
      for (const meter of Meter.#active) {
        if (meter.#count === meter.#countBefore) Meter.#active.delete(meter);
        meter.#rate = Math.round((10 * (meter.#count - meter.#countBefore)) / seconds) / 10;
        meter.#countBefore = meter.#count;
      }
      if (Meter.#active.size > 0) Meter.#startWindow();
    }, WINDOW_MS).unref();
  }
}

/** The messages of a connection, channel or session. `dropped` and `returned` count its unroutable publishes. */
export type FlowReport = Readonly<
  Record<"published" | "delivered" | "acknowledged", Metered> & Partial<Record<"dropped" | "returned", Metered>>
>;

export type Flow = Readonly<Record<keyof FlowReport, Meter>>;

const flows: WeakMap<object, Flow> = new WeakMap();

/** The meters of the connection with that `traffic`, or of one of its channels or sessions. */
export function flowOf(traffic: object, channel?: object): Flow {
  let flow = flows.get(channel ?? traffic);
  if (flow === undefined) {
    const { published, delivered, acknowledged, dropped, returned }: Partial<Flow> =
      channel === undefined ? {} : flowOf(traffic);
    flow = {
      published: new Meter(published),
      delivered: new Meter(delivered),
      acknowledged: new Meter(acknowledged),
      dropped: new Meter(dropped),
      returned: new Meter(returned),
    };
    flows.set(channel ?? traffic, flow);
  }
  return flow;
}

export function readFlow({ published, delivered, acknowledged, dropped, returned }: Flow): FlowReport {
  return {
    published: published.read(),
    delivered: delivered.read(),
    acknowledged: acknowledged.read(),
    dropped: dropped.read(),
    returned: returned.read(),
  };
}
