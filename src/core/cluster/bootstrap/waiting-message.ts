/**
 * Limits how often a server without a cluster logs what it waits for.
 */

/**
 * The minimum time before logging a new reason to wait, milliseconds, from the start or the last
 * line. A normal start takes less, so it logs no such line. A dial takes less too, so the first
 * line has the answers of all addresses.
 */
const newPartMillis = 4000;

/** The minimum time before logging a line whose reasons were all logged before, milliseconds. */
const repeatMillis = 10_000;

/** How many logged reasons to wait are remembered: more than the addresses that operators give. */
const partsMax = 256;

/**
 * Decides when a server logs again what it waits for. A line has parts, such as the answer of each
 * address. A new part may change what an operator would do, so it is logged soon. A line of
 * known parts is logged at most every ten seconds, because alternating answers tell nothing new.
 *
 * Invariant: each line differs from the one before.
 */
export class WaitingMessage {
  #last = '';
  #lastAtMillis: number;
  /** The parts of lines that were already logged, oldest first. */
  readonly #loggedParts = new Set<string>();

  /** @param startMillis when the server began to wait */
  constructor(startMillis: number) {
    this.#lastAtMillis = startMillis;
  }

  /** Whether to log this line now. If the result is true, the line counts as logged. */
  isDue(line: string, parts: readonly string[], nowMillis: number): boolean {
    if (line === this.#last) return false;
    const hasNewPart = parts.some((part) => !this.#loggedParts.has(part));
    if (nowMillis - this.#lastAtMillis < (hasNewPart ? newPartMillis : repeatMillis)) return false;
    this.#last = line;
    this.#lastAtMillis = nowMillis;
    for (const part of parts) {
      this.#loggedParts.delete(part);
      this.#loggedParts.add(part);
    }
    for (const part of this.#loggedParts) {
      if (this.#loggedParts.size <= partsMax) break;
      this.#loggedParts.delete(part);
    }
    return true;
  }
}
