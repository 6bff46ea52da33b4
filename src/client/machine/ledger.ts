/**
 * Applies commands to a program's state, and keeps what is needed to apply each only once: the
 * results of each participant's last batch, and of idempotency keys. These are in the snapshots, so
 * a participant gets its results even if it has caught up by a snapshot.
 *
 * Invariant: `state` and `books` depend only on the log. Any change of these rules would make
 * programs of different releases diverge.
 */

import { invalidInput, QuorateError } from '../../base/errors.ts';
import type { CommandContext } from '../types/machine-shapes.ts';
import type { LogRecord, StoredCommand } from './records.ts';
import { type Token, tokensOf, valueOfTokens } from './values.ts';

/** How many participants' last batches are kept: as many as a cluster has sessions. */
const writersMax = 10_000;

/** The tokens of a result, or the description of an error. */
export type Outcome = readonly Token[] | { name: string; message: string; code?: string };

/** What a snapshot has besides the program's state. */
export interface Books {
  /** The number of the last command, and the highest version of any. */
  seq: number;
  version: number;
  /** The record of the last check. */
  checkSeq: number;
  /** The last batch of each participant, the participant that wrote last at the end. */
  readonly batches: Map<string, { readonly number: number; readonly outcomes: Outcome[] }>;
  readonly keys: Map<string, { readonly untilMillis: number; readonly outcome: Outcome }>;
}

/** The books of a new machine. */
export function newBooks(version: number): Books {
  return { seq: 0, version, checkSeq: 0, batches: new Map(), keys: new Map() };
}

/** The program's part of a machine. */
export interface Program {
  readonly apply: (state: object, command: unknown, context: CommandContext) => unknown;
  readonly version: number;
}

/** The errors that `apply` has thrown in this process. A snapshot has only their descriptions. */
const thrown = new WeakMap<Outcome, unknown>();

/** Returns a copy of the result of a command, or throws its error. */
export function resultOf(outcome: Outcome): unknown {
  if (!('message' in outcome)) return valueOfTokens(outcome);
  throw thrown.has(outcome)
    ? thrown.get(outcome)
    : Object.assign(new Error(outcome.message), outcome);
}

/** @throws UPGRADE_PENDING if the program does not know this version of commands. */
export function requireVersion(version: number, program: Program): void {
  if (version <= program.version) return;
  const message = `the machine has version ${version}, but this program only ${program.version}`;
  throw new QuorateError('UPGRADE_PENDING', `${message}: upgrade it`, { expected: version });
}

/** A program's state, and the books about its commands. */
export class Ledger {
  readonly state: object;
  readonly books: Books;
  readonly #program: Program;

  constructor(state: object, books: Books, program: Program) {
    this.state = state;
    this.books = books;
    this.#program = program;
  }

  /** Applies the commands of a record, unless the record is a repeat. @throws if the participant
   * cannot go on */
  apply({ writer, batch, offset, commands }: LogRecord<'commands'>, timeMillis: number): void {
    const { batches } = this.books;
    const known = batches.get(writer);
    const last = known && known.number >= batch ? known : { number: batch, outcomes: [] };
    if (last.number > batch || offset < last.outcomes.length) return;
    batches.delete(writer);
    batches.set(writer, last);
    if (batches.size > writersMax) batches.delete(batches.keys().next().value as string);
    for (const command of commands) last.outcomes.push(this.#once(command, timeMillis));
  }

  /** Notes a check, and forgets the idempotency keys whose time is over. */
  checked(seq: number, timeMillis: number): void {
    const { keys } = this.books;
    this.books.checkSeq = seq;
    for (const [key, { untilMillis }] of keys) if (untilMillis <= timeMillis) keys.delete(key);
  }

  #once([version, command, key, millis = 0]: StoredCommand<unknown>, timeMillis: number): Outcome {
    const { books } = this;
    const first = key === undefined ? key : books.keys.get(key);
    if (first !== undefined && first.untilMillis > timeMillis) return first.outcome;
    requireVersion(version, this.#program);
    books.seq += 1;
    books.version = Math.max(books.version, version);
    const outcome = this.#outcomeOf(command, { seq: books.seq, timeMillis, version });
    if (key !== undefined) books.keys.set(key, { untilMillis: timeMillis + millis, outcome });
    return outcome;
  }

  #outcomeOf(command: unknown, context: CommandContext): Outcome {
    let result: unknown;
    try {
      result = this.#program.apply(this.state, command, context);
      // The tokens are a copy. The result may be a part of the state, which later commands change.
      if (!isPromise(result)) return tokensOf(result, 'the command was applied, but its result');
    } catch (error) {
      const { name, message, code } = Object(error) as Record<string, unknown>;
      const textOf = (text: unknown, other: string) => (typeof text === 'string' ? text : other);
      const described = {
        name: textOf(name, 'Error'),
        message: textOf(message, textOf(error, '')),
      };
      const outcome = typeof code === 'string' ? { ...described, code } : described;
      thrown.set(outcome, error);
      return outcome;
    }
    throw invalidInput('apply has returned a promise: it must be synchronous');
  }
}

function isPromise(value: unknown): boolean {
  return typeof (value as Promise<unknown> | null)?.then === 'function';
}
