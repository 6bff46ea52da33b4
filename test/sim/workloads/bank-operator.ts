/**
 * An operator who cancels, rings and reloads the accounts of the bank at random. None of that may
 * break a promise of the ledger. A deletion would destroy money, so this operator only drops the
 * sends of a method that nobody sends, which takes the entity's turn in the same way.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { accountIds } from '../../support/client/bank.ts';
import type { BankProgram, BankWorld } from './bank-program.ts';

/** The longest pause between two requests, milliseconds. Most find an idle account. */
const pauseMillisMax = 60;

export class BankOperator {
  /** The runs that were cancelled, and the alarms and sends that were rung. */
  readonly totals = { cancelled: 0, rung: 0 };
  readonly #bank: BankWorld;
  readonly #program: BankProgram;
  readonly #rng: Rng;

  constructor(bank: BankWorld, program: BankProgram, seed: number) {
    this.#bank = bank;
    this.#program = program;
    this.#rng = new Rng(seed);
  }

  /** Makes requests until the faults end. */
  start(): void {
    this.#program.process.after(this.#rng.below(pauseMillisMax), () => {
      if (!this.#bank.isFaulty) return;
      // A request may fail in any way. Only its effect on the accounts is checked.
      this.#request().catch(() => {});
      this.start();
    });
  }

  async #request(): Promise<void> {
    const { client } = this.#program;
    const id = accountIds[this.#rng.below(accountIds.length)] as string;
    const limits = { timeoutMillis: 1000 };
    const choice = this.#rng.below(8);
    if (choice < 3) {
      const { alarm, sends } = await client.ringEntity('bank', id, limits);
      this.totals.rung += Number(alarm) + sends;
    } else if (choice < 6) await client.reloadEntity('bank', id, limits);
    else if (choice < 7) await client.dropSends('bank', id, 'count', limits);
    else if (await client.cancelEntity('bank', id, limits)) this.totals.cancelled += 1;
  }
}
