/**
 * Joins the puts that arrive in one turn of the event loop into one command. Most of the cost of a
 * small write is that of its log entry: forwarding it, replicating it and storing its reply.
 * Source: docs/adr/0087.
 *
 * Invariant: writes are passed on in the order of their calls, and each gets its own reply.
 */

import { assert } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import type { UntaggedCommand } from '../../machine/commands/built-commands.js';
import type { Reply } from '../../machine/commands/commands.js';
import { type PutOp, putsTogetherMax } from '../../machine/commands/key-commands.js';
import type { Outcome } from '../../replica/api.js';

/** A larger put gains nothing from sharing an entry, bytes of key and value. This is also below
 * the limits for both, so one put cannot make the command of the others invalid. */
const putBytesMax = 2048;

/** Receives the reply of a command. A rejection by the machine is an error, too. */
export type WriteAnswer = (outcome: Outcome<Reply>) => void;

/** Batches the puts of one turn of the event loop, and keeps the order of all writes. */
export class GatheredPuts {
  readonly #clock: Clock;
  readonly #execute: (order: UntaggedCommand, answer: WriteAnswer) => void;
  #puts: PutOp[] = [];
  #answers: WriteAnswer[] = [];

  constructor(clock: Clock, execute: (order: UntaggedCommand, answer: WriteAnswer) => void) {
    this.#clock = clock;
    this.#execute = execute;
  }

  /** Whether no put waits for the end of the turn. */
  get isEmpty(): boolean {
    return this.#puts.length === 0;
  }

  /** Executes a write of any kind. */
  add(order: UntaggedCommand, answer: WriteAnswer): void {
    if (!isSmallPut(order)) {
      this.flush();
      return this.#execute(order, answer);
    }
    if (this.isEmpty) this.#clock.afterTurn(this.flush);
    this.#answers.push(answer);
    if (this.#puts.push(order) === putsTogetherMax) this.flush();
  }

  /** Executes the puts that wait. */
  readonly flush = (): void => {
    const puts = this.#puts;
    const answers = this.#answers;
    if (puts.length === 0) return;
    this.#puts = [];
    this.#answers = [];
    if (puts.length === 1) return this.#execute(puts[0] as PutOp, answers[0] as WriteAnswer);
    this.#execute({ op: 'putEach', puts }, (outcome) => {
      if (!outcome.ok) {
        for (const answer of answers) answer(outcome);
        return;
      }
      assert(outcome.value.kind === 'putEach', 'a reply is of the kind of its command');
      outcome.value.replies.forEach((value, at) => {
        (answers[at] as WriteAnswer)(withoutRejection({ ok: true, value }));
      });
    });
  };
}

function isSmallPut(order: UntaggedCommand): order is PutOp {
  if (order.op !== 'put' || order.prevKv || order.value === null) return false;
  return order.key.length + order.value.length <= putBytesMax;
}

/** Turns a rejection by the machine into an error. */
export function withoutRejection(outcome: Outcome<Reply>): Outcome<Reply> {
  if (!outcome.ok || outcome.value.kind !== 'rejected') return outcome;
  return { ok: false, error: outcome.value.error };
}
