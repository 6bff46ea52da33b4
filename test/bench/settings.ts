/**
 * Settings of the benches, read from the environment before anything begins. Every fault is
 * reported at once: a bench runs for minutes, and a word that is misspelt must not leave out in
 * silence what it was to measure.
 */

/** Reads settings and keeps what is wrong with them. An empty one counts as not given. */
export class Settings {
  readonly #environment: NodeJS.ProcessEnv;
  readonly #faults = new Set<string>();

  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = environment;
  }

  /** One line each. */
  get faults(): readonly string[] {
    return [...this.#faults];
  }

  text(name: string): string {
    return this.#environment[name] ?? '';
  }

  number(name: string, fallback: number): number {
    const value = Number(this.text(name) || fallback);
    if (!(value > 0 && value < Number.POSITIVE_INFINITY)) {
      this.reject(`${name} must be a number above 0`);
    }
    return value;
  }

  whole(name: string, fallback: number): number {
    const value = Number(this.text(name) || fallback);
    if (!(Number.isSafeInteger(value) && value >= 1)) {
      this.reject(`${name} must be a whole number above 0`);
    }
    return value;
  }

  /** Some of the known words, `one,two`, in the order of `known`; not given: all of them. */
  some<T extends string>(name: string, known: readonly T[]): readonly T[] {
    const text = this.text(name);
    if (text === '') return known;
    const chosen: readonly string[] = text.split(',');
    const unknown = chosen.filter((word) => !known.some((one) => one === word));
    if (unknown.length > 0) {
      const words = unknown.map((word) => `'${word}'`).join(', ');
      this.reject(`${name} takes ${known.join(', ')}: not ${words}`);
    }
    return known.filter((word) => chosen.includes(word));
  }

  /** One more fault. */
  reject(fault: string): void {
    this.#faults.add(fault);
  }

  /** Ends the process with exit code 2 if anything is wrong. */
  endIfFaulty(program: string): void {
    if (this.faults.length === 0) return;
    for (const fault of this.faults) console.error(`${program}: ${fault}`);
    process.exit(2);
  }
}
