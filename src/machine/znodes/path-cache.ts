/**
 * A cache with a limit for its bytes. It has two generations: when the young one is full, the old
 * one is dropped. So a hit costs one lookup, and what was used recently stays.
 */

/** Values by their paths. It holds at most about `bytesMax`. */
export class PathCache<Value extends { readonly path: string }> {
  readonly #generationBytesMax: number;
  readonly #bytesOf: (value: Value) => number;
  #young = new Map<string, Value>();
  #old = new Map<string, Value>();
  #youngBytes = 0;

  /** @param bytesOf the memory of a value with its path; it must not change */
  constructor(bytesMax: number, bytesOf: (value: Value) => number) {
    this.#generationBytesMax = bytesMax / 2;
    this.#bytesOf = bytesOf;
  }

  get(path: string): Value | undefined {
    const young = this.#young.get(path);
    if (young !== undefined) return young;
    const old = this.#old.get(path);
    if (old !== undefined) this.set(old);
    return old;
  }

  set(value: Value): void {
    const { path } = value;
    const before = this.#young.get(path);
    this.#youngBytes += this.#bytesOf(value) - (before === undefined ? 0 : this.#bytesOf(before));
    this.#young.set(path, value);
    if (this.#youngBytes < this.#generationBytesMax) return;
    this.#old = this.#young;
    this.#young = new Map();
    this.#youngBytes = 0;
  }

  delete(path: string): void {
    const before = this.#young.get(path);
    if (before !== undefined) this.#youngBytes -= this.#bytesOf(before);
    this.#young.delete(path);
    this.#old.delete(path);
  }
}
