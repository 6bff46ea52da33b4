/**
 * Random texts that each stand for something, for a limited time: links, sessions and downloads.
 * They exist only in the memory of one server.
 *
 * Invariants: only hashes are compared, so the time of a look-up tells nothing about a ticket. At
 * the limit, the oldest ticket ends.
 */

import { createHash, randomBytes } from 'node:crypto';
import type { Clock } from '../../base/clock.js';

const ticketsMax = 100;

export class Tickets<T> {
  readonly #clock: Clock;
  readonly #lifeMillis: number;
  readonly #all = new Map<string, { readonly value: T; readonly endsAt: number }>();

  constructor(clock: Clock, lifeMillis: number) {
    this.#clock = clock;
    this.#lifeMillis = lifeMillis;
  }

  /** Makes a ticket of 192 random bits. */
  issue(value: T): string {
    const ticket = randomBytes(24).toString('base64url');
    const endsAt = this.#clock.monotonicMillis() + this.#lifeMillis;
    this.#all.set(hashOf(ticket), { value, endsAt });
    if (this.#all.size > ticketsMax) this.#all.delete(this.#all.keys().next().value ?? '');
    return ticket;
  }

  /** What a ticket stands for; undefined: it is not valid. */
  find(ticket: string): T | undefined {
    const found = this.#all.get(hashOf(ticket));
    return found && found.endsAt > this.#clock.monotonicMillis() ? found.value : undefined;
  }

  /** As `find`, and the ticket ends. */
  redeem(ticket: string): T | undefined {
    const value = this.find(ticket);
    this.#all.delete(hashOf(ticket));
    return value;
  }
}

function hashOf(ticket: string): string {
  return createHash('sha256').update(ticket).digest('hex');
}
