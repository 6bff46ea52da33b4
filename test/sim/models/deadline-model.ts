/**
 * A model of things that last for a time, as simple as possible: every reading of lease time checks
 * all of them. A duration begins with the next reading.
 */

interface Row<Value> {
  readonly value: Value;
  readonly ttlMillis: number;
  /** Null: set at the next reading. */
  endMillis: number | null;
}

/** Values by name, each until its time has passed. */
export class DeadlineModel<Value> {
  readonly #rows = new Map<string, Row<Value>>();

  get(name: string): Value | undefined {
    return this.#rows.get(name)?.value;
  }

  set(name: string, value: Value, ttlMillis: number): void {
    this.#rows.set(name, { value, ttlMillis, endMillis: null });
  }

  /** Applies a reading of lease time. */
  expire(millis: number): void {
    for (const [name, row] of this.#rows) {
      row.endMillis ??= millis + row.ttlMillis;
      if (row.endMillis < millis) this.#rows.delete(name);
    }
  }
}
