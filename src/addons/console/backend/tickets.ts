/**
 * Tickets: random tokens that each stand for a value for a limited time. The console uses them for
 * sign-in links, sessions and downloads. Tickets exist only in the memory of one server.
 *
 * Invariants: only hashes are compared, so the time of a look-up tells nothing about a ticket. At
 * the limit of tickets, the oldest becomes invalid.
 */

import { hash, randomBytes } from 'node:crypto';
import type { Clock } from '../../../core/base/clock.ts';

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

  /** The value that a ticket stands for; undefined: the ticket is unknown or has expired. */
  find(ticket: string): T | undefined {
    const found = this.#all.get(hashOf(ticket));
    return found && found.endsAt > this.#clock.monotonicMillis() ? found.value : undefined;
  }

  /** Returns the value that a ticket stands for, as `find` does, and makes the ticket invalid. */
  redeem(ticket: string): T | undefined {
    const value = this.find(ticket);
    this.#all.delete(hashOf(ticket));
    return value;
  }
}

function hashOf(ticket: string): string {
  return hash('sha256', ticket, 'hex');
}
