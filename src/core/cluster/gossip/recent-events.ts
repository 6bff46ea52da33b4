/**
 * When something last happened to each member, such as a crash. Times are monotonic milliseconds.
 */

/** How many events of one member are kept: more than any rule of the membership planner counts. */
const eventsMax = 8;

const none: readonly number[] = [];

export class RecentEvents<Key> {
  readonly #times = new Map<Key, readonly number[]>();

  add(key: Key, nowMillis: number): void {
    this.#times.set(key, [...(this.#times.get(key) ?? []), nowMillis].slice(-eventsMax));
  }

  /** How long ago each event of this key was, milliseconds, the oldest first. */
  agoMillis(key: Key, nowMillis: number): readonly number[] {
    return this.#times.get(key)?.map((time) => nowMillis - time) ?? none;
  }

  /** Forgets the events of all keys for which `isKept` is false. */
  keep(isKept: (key: Key) => boolean): void {
    for (const key of this.#times.keys()) if (!isKept(key)) this.#times.delete(key);
  }
}
