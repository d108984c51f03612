/**
 * Rows of numbers over time, in a bounded typed array. The latest rows are kept as they came, and older ones are merged
 * into steps.
 */

export interface TimelineShape {
  /**
   * The first columns are levels, of which a step keeps the last. The others are rates since the row before, which it
   * averages.
   */
  readonly levels: number;
  readonly columns: number;
  readonly exactRows: number;
  readonly stepMs: number;
  readonly keptMs: number;
}

/** A time in milliseconds, and a value for each column. */
export type Row = readonly [time: number, ...values: number[]];

/** A time takes two cells, since one has only 24 bits of precision. */
const TIME_CELLS = 2;
const TIME_SPLIT: number = 2 ** 22;
const INITIAL_ROWS = 4;

export class Timeline {
  readonly #shape: TimelineShape;
  readonly #width: number;
  #cells: Float32Array;
  #length = 0;

  constructor(shape: TimelineShape) {
    this.#shape = shape;
    this.#width = TIME_CELLS + shape.columns;
    this.#cells = new Float32Array(INITIAL_ROWS * this.#width);
  }

  /** Adds a row. Rows are expected in ascending order of time. */
  add([time, ...values]: Row): void {
    const { exactRows, stepMs, keptMs } = this.#shape;
    // The clock was set back.
    while (this.#length > 0 && this.#timeAt(this.#length - 1) > time) this.#length--;
    // An unchanged stretch needs only its two ends.
    if (this.#has(this.#length - 1, values) && this.#has(this.#length - 2, values)) this.#length--;
    else this.#mergeInto(this.#length - exactRows);
    const maxRows = exactRows + keptMs / stepMs + 2;
    while (this.#length >= maxRows || (this.#length > 1 && this.#timeAt(1) <= time - keptMs)) this.#remove(0);
    if (this.#cells.length === this.#length * this.#width) {
      const cells = new Float32Array(Math.min(maxRows, 2 * this.#length) * this.#width);
      cells.set(this.#cells);
      this.#cells = cells;
    }
    this.#cells.set([Math.floor(time / TIME_SPLIT), time % TIME_SPLIT, ...values], this.#length++ * this.#width);
  }

  /** All rows or the latest `count`, the oldest first. Values have two decimals, and seven significant digits. */
  rows(count: number = this.#length): readonly Row[] {
    const start = this.#timeAt(this.#length - 1) - this.#shape.keptMs;
    const rows: Row[] = [];
    for (let row = Math.max(0, this.#length - count); row < this.#length; row++) {
      const values: [number, ...number[]] = [Math.max(start, this.#timeAt(row))];
      for (let cell = TIME_CELLS; cell < this.#width; cell++) values.push(Math.round(100 * this.#at(row, cell)) / 100);
      rows.push(values);
    }
    return rows;
  }

  #at(row: number, cell: number): number {
    return this.#cells[row * this.#width + cell] as number;
  }

  #timeAt(row: number): number {
    return this.#at(row, 0) * TIME_SPLIT + this.#at(row, 1);
  }

  #has(row: number, values: readonly number[]): boolean {
    return row >= 0 && values.every((value, column) => Math.fround(value) === this.#at(row, TIME_CELLS + column));
  }

  /** Merges the row before into this one, if the two lie in the same step. */
  #mergeInto(row: number): void {
    if (row < 2) return;
    const { stepMs, levels } = this.#shape;
    const [start, middle, end] = [this.#timeAt(row - 2), this.#timeAt(row - 1), this.#timeAt(row)];
    // The end of a long unchanged stretch stays, or the change after it would seem to begin much earlier.
    if (Math.floor(middle / stepMs) !== Math.floor(end / stepMs) || middle - start > 2 * stepMs) return;
    for (let cell = TIME_CELLS + levels; cell < this.#width; cell++)
      this.#cells[row * this.#width + cell] =
        (this.#at(row - 1, cell) * (middle - start) + this.#at(row, cell) * (end - middle)) / (end - start);
    this.#remove(row - 1);
  }

  #remove(row: number): void {
    this.#cells.copyWithin(row * this.#width, (row + 1) * this.#width, this.#length-- * this.#width);
  }
}
