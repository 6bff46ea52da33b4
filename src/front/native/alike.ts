/**
 * Joins equal messages for several watches of one client: a change of a key with 500 watches is
 * encoded and sent once, with the ids of all. It keeps the last message until another one comes, so
 * the order of messages does not change.
 */

import { leasesPerCommandMax } from '../../base/limits.js';
import type { WatchListener } from '../../replica/api.js';
import type { ClientReply } from '../../wire/client/client-messages.js';

type Changes = Parameters<WatchListener['reported']>[1];

/** Maximum number of further watches in one message: as many as one list of numbers holds. */
const othersMax = leasesPerCommandMax;

export class Alike {
  #changes: Changes | null = null;
  #id = 0;
  #others: number[] = [];

  /** Adds a watch to the last message. @returns false if its changes are not the same. */
  join(id: number, { revision, rows, more }: Changes): boolean {
    const last = this.#changes;
    if (last === null || last.rows !== rows) return false;
    const isSame = last.revision === revision && last.more === more;
    if (!isSame || this.#others.length >= othersMax) return false;
    this.#others.push(id);
    return true;
  }

  /** Begins a message for one watch. The last message must have been taken before. */
  begin(id: number, changes: Changes): void {
    this.#changes = changes;
    this.#id = id;
  }

  /** The message that was not sent yet; null: none. */
  take(): ClientReply | null {
    const changes = this.#changes;
    if (changes === null) return null;
    this.#changes = null;
    const [id, others] = [this.#id, this.#others];
    if (others.length === 0) return { type: 'watched', id, ...changes };
    this.#others = [];
    return { type: 'watchedAlike', id, others, ...changes };
  }
}
