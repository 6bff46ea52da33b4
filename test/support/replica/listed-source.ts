/**
 * A source of seeds whose answer a test sets. It stands in for DNS or a command, and keeps the
 * contract of the port: a question that is given up ends at once.
 */

import type { SeedSource } from '../../../src/core/cluster/discovery/seeds.ts';

/** A source with the name `list`. */
export class ListedSource implements SeedSource {
  readonly name = 'list';
  /** Addresses, a failure, or null for no answer at all. */
  answer: readonly string[] | Error | null;
  /** The signal of each question. */
  readonly questions: AbortSignal[] = [];

  constructor(answer: ListedSource['answer']) {
    this.answer = answer;
  }

  async ask(giveUp: AbortSignal): Promise<readonly string[]> {
    this.questions.push(giveUp);
    if (this.answer instanceof Error) throw this.answer;
    if (this.answer !== null) return this.answer;
    await new Promise((aborted) => giveUp.addEventListener('abort', aborted));
    throw new Error('too slow');
  }
}
