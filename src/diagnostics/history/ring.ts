/** A fixed number of time slots, each with the mean of the rows that were added in it. Pure. */

export type RingShape = { readonly stepMs: number; readonly slots: number };

/**
 * Values are rounded to this many significant digits. A 32-bit float would otherwise print with 17.
 */
const DIGITS = 4;

export class Ring {
  readonly #shape: RingShape;
  readonly #columns: number;
  /** Row by row; NaN where nothing was measured. */
  readonly #values: Float32Array;
  /** For each column, the number of values that the newest slot's mean is made of. */
  readonly #counts: number[];
  #newest = -1;

  constructor(shape: RingShape, columns: number) {
    this.#shape = shape;
    this.#columns = columns;
    this.#values = new Float32Array(shape.slots * columns).fill(Number.NaN);
    this.#counts = new Array(columns).fill(0);
  }

  /** Adds a row, in which NaN means not measured. `atMs` is monotonic and not negative. */
  add(atMs: number, row: readonly number[]): void {
    const slot = Math.floor(atMs / this.#shape.stepMs);
    if (slot > this.#newest) this.#advanceTo(slot);
    const start = this.#startOf(slot);
    for (const [column, value] of row.entries()) {
      if (Number.isNaN(value)) continue;
      const count = this.#counts[column] ?? 0;
      const sum = count === 0 ? 0 : (this.#values[start + column] ?? 0) * count;
      this.#values[start + column] = (sum + value) / (count + 1);
      this.#counts[column] = count + 1;
    }
  }

  /** One value for each slot up to that of `nowMs`, oldest first. */
  read(nowMs: number, column: number): (number | null)[] {
    return Array.from(this.#window(nowMs, column), (value) =>
      Number.isNaN(value) ? null : Number(value.toPrecision(DIGITS)),
    );
  }

  /** The sum of the values of `read`. */
  sum(nowMs: number, column: number): number {
    return this.#window(nowMs, column).reduce((sum, value) => sum + (value || 0), 0);
  }

  #window(nowMs: number, column: number): Float32Array {
    const { slots, stepMs } = this.#shape;
    const first = Math.floor(nowMs / stepMs) - slots + 1;
    const window = new Float32Array(slots).fill(Number.NaN);
    for (let slot = Math.max(0, first); slot <= this.#newest; slot++) {
      window[slot - first] = this.#values[this.#startOf(slot) + column] ?? Number.NaN;
    }
    return window;
  }

  /** Skipped slots are cleared too, or they would show the values of the previous lap. */
  #advanceTo(slot: number): void {
    const first = Math.max(this.#newest + 1, slot - this.#shape.slots + 1);
    for (let cleared = first; cleared <= slot; cleared++) {
      const start = this.#startOf(cleared);
      this.#values.fill(Number.NaN, start, start + this.#columns);
    }
    this.#counts.fill(0);
    this.#newest = slot;
  }

  #startOf(slot: number): number {
    return (slot % this.#shape.slots) * this.#columns;
  }
}
