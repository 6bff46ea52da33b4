/**
 * The queue in which commands from followers wait at the leader. Like the calls of the leader's own
 * clients, they get a part of each turn of the event loop, and hold back while committed entries
 * wait to be applied. Otherwise followers would move their queues into the log, where no urgent
 * command can overtake. Source: docs/adr/0039.
 *
 * Invariant: commands begin in the order of their arrival, except urgent ones, which never wait.
 */

import type { Clock } from '../../base/clock.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { Pacer } from '../../base/pacer.ts';
import { mebibyte } from '../../base/text/units.ts';

/** The most memory of waiting commands, bytes: several turns of the largest writes. */
const bytesMax = 32 * mebibyte;

/** The estimated memory of a waiting command without its bytes. */
const commandBytes = 512;

/** A command is not begun after this wait, milliseconds. Its follower gives up after 5 s, and would
 * then not know whether the command was applied. */
const waitMillisMax = 3000;

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many writes wait at the leader: nothing was done, try again shortly',
  retryAfterMillis: 50,
};

/** The commands that all followers have forwarded to this server, and that have not begun. */
export class ForwardedQueue {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  readonly #isUrgent: (command: Uint8Array) => boolean;
  #bytes = 0;

  /** @param isApplying whether committed entries wait to be applied here */
  constructor(clock: Clock, isApplying: () => boolean, isUrgent: (command: Uint8Array) => boolean) {
    this.#isUrgent = isUrgent;
    this.#clock = clock;
    this.#pacer = new Pacer(clock, isApplying);
  }

  /** Calls `begin` once, usually at once: with null, or with the reason to reject the command. */
  add(command: Uint8Array, begin: (error: ErrorInfo | null) => void): void {
    if (this.#isUrgent(command)) return begin(null);
    if (this.#bytes >= bytesMax) return begin(overloaded);
    const beginByMillis = this.#clock.monotonicMillis() + waitMillisMax;
    this.#bytes += commandBytes + command.length;
    this.#pacer.run(() => {
      this.#bytes -= commandBytes + command.length;
      begin(this.#clock.monotonicMillis() > beginByMillis ? overloaded : null);
    });
  }
}
