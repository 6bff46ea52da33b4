/**
 * A binary heap of events, ordered by time and then by insertion. Times and numbers are in separate
 * arrays, so that finding a place reads no event. Worlds do this some fifty thousand times, while
 * other code uses the CPU caches too.
 */

/** A queue of events, ordered by time and then by insertion. */
export class EventQueue<T> {
  readonly #events: T[] = [];
  readonly #millis: number[] = [];
  readonly #numbers: number[] = [];
  #number = 0;

  /** Time of the next event; infinity when there is none. */
  get nextMillis(): number {
    return this.#millis.length === 0 ? Number.POSITIVE_INFINITY : (this.#millis[0] as number);
  }

  /** Adds an event after all others of the same time. */
  push(atMillis: number, event: T): void {
    const millis = this.#millis;
    const numbers = this.#numbers;
    const events = this.#events;
    this.#number += 1;
    let at = millis.length;
    while (at > 0) {
      const up = (at - 1) >> 1;
      // The new event goes after all others of the same time, so it never moves above an equal one.
      if ((millis[up] as number) <= atMillis) break;
      millis[at] = millis[up] as number;
      numbers[at] = numbers[up] as number;
      events[at] = events[up] as T;
      at = up;
    }
    millis[at] = atMillis;
    numbers[at] = this.#number;
    events[at] = event;
  }

  /** Removes and returns the next event. The queue must not be empty. */
  pop(): T {
    const millis = this.#millis;
    const numbers = this.#numbers;
    const events = this.#events;
    const first = events[0] as T;
    const lastMillis = millis.pop() as number;
    const lastNumber = numbers.pop() as number;
    const last = events.pop() as T;
    const count = millis.length;
    if (count === 0) return first;
    let at = 0;
    for (;;) {
      let down = at * 2 + 1;
      if (down >= count) break;
      if (down + 1 < count && this.#isBefore(down + 1, down)) down += 1;
      const downMillis = millis[down] as number;
      if (downMillis > lastMillis) break;
      if (downMillis === lastMillis && (numbers[down] as number) > lastNumber) break;
      millis[at] = downMillis;
      numbers[at] = numbers[down] as number;
      events[at] = events[down] as T;
      at = down;
    }
    millis[at] = lastMillis;
    numbers[at] = lastNumber;
    events[at] = last;
    return first;
  }

  #isBefore(a: number, b: number): boolean {
    const apart = (this.#millis[a] as number) - (this.#millis[b] as number);
    return (
      apart < 0 || (apart === 0 && (this.#numbers[a] as number) < (this.#numbers[b] as number))
    );
  }
}
