/**
 * Applies commands to a program's state, and keeps what is needed to apply each only once: the
 * results of each participant's last batch, and of idempotency keys. These are in the snapshots, so
 * a participant gets its results even if it has caught up by a snapshot.
 *
 * Invariant: `state` and `books` depend only on the log. Any change of these rules would make
 * programs of different releases diverge.
 */

import sortedBTree from 'sorted-btree';
import { invalidInput, QuorateError } from '../../core/base/errors.ts';
import type { CommandContext } from './machine-shapes.ts';
import type { LogRecord, StoredCommand } from './records.ts';
import { type Token, tokensOf, valueOfTokens } from './values.ts';

/** How many participants' last batches are kept: as many as a cluster has sessions. */
const writersMax = 10_000;

/** How long the results of a batch are kept if its participant does not close, milliseconds. Only a
 * participant that a trim has overtaken needs them, and its calls seldom wait that long. */
const resultsMillis = 300_000;

/** What is added to the number of a batch when its results are forgotten. The sum is above that of
 * a repeat, and below that of the next batch. */
export const forgotten = 0.5;

/** The tokens of a result, or the description of an error. */
export type Outcome = readonly Token[] | { name: string; message: string; code?: string };

/** The last batch of a participant. Snapshots of release 0.2.0 have no `untilMillis`. */
interface LastBatch {
  readonly number: number;
  readonly outcomes: Outcome[];
  untilMillis?: number;
}

/** What a snapshot has besides the program's state. */
export interface Books {
  /** The number of the last command, and the highest version of any. */
  seq: number;
  version: number;
  /** The record of the last check. */
  checkSeq: number;
  /** The last batch of each participant, the participant that wrote last at the end. */
  readonly batches: Map<string, LastBatch>;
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
  /** The idempotency keys and the participants whose results expire in each second. */
  readonly #expiring = new sortedBTree.default<number, Set<string>>();

  constructor(state: object, books: Books, program: Program) {
    this.state = state;
    this.books = books;
    this.#program = program;
    for (const [key, entry] of books.keys) this.#expireLater(key, entry);
    for (const [writer, last] of books.batches) this.#expireLater(writer, last);
  }

  /** Takes the next record of the log. @throws if the participant cannot go on */
  read(record: LogRecord | null, { seq, timeMillis }: { seq: number; timeMillis: number }): void {
    if (record?.kind === 'commands') this.#apply(record, timeMillis);
    else if (record?.kind === 'vote' && record.isLast) this.#forgetResults(record.writer);
    else if (record?.kind === 'check' && record.after === this.books.checkSeq) {
      this.books.checkSeq = seq;
      this.#expire(Math.floor(timeMillis / 1000));
    }
  }

  /** Applies the commands of a record, unless the record is a repeat. */
  #apply({ writer, batch, offset, commands }: LogRecord<'commands'>, timeMillis: number): void {
    const { batches } = this.books;
    const known = batches.get(writer);
    const last: LastBatch =
      known && known.number >= batch ? known : { number: batch, outcomes: [] };
    if (last.number > batch || offset < last.outcomes.length) return;
    batches.delete(writer);
    batches.set(writer, last);
    last.untilMillis = timeMillis + resultsMillis;
    this.#expireLater(writer, last);
    if (batches.size > writersMax) batches.delete(batches.keys().next().value as string);
    for (const command of commands) last.outcomes.push(this.#once(command, timeMillis));
  }

  #expireLater(name: string, entry: Pick<LastBatch, 'untilMillis'>): void {
    const second = secondOf(entry);
    if (!this.#expiring.get(second)?.add(name)) this.#expiring.set(second, new Set([name]));
  }

  /** Forgets the expired results. A name that was used again is also in a later second. */
  #expire(nowSecond: number): void {
    const { keys, batches } = this.books;
    this.#expiring.editRange(0, nowSecond, true, (second, names) => {
      for (const name of names) {
        if (secondOf(keys.get(name)) === second) keys.delete(name);
        if (secondOf(batches.get(name)) === second) this.#forgetResults(name);
      }
      return { delete: true };
    });
  }

  #forgetResults(writer: string): void {
    const { batches } = this.books;
    const last = batches.get(writer);
    if (last?.outcomes.length)
      batches.set(writer, { number: last.number + forgotten, outcomes: [] });
  }

  #once([version, command, key, millis = 0]: StoredCommand<unknown>, timeMillis: number): Outcome {
    const { books } = this;
    const first = key === undefined ? key : books.keys.get(key);
    if (first !== undefined && first.untilMillis > timeMillis) return first.outcome;
    requireVersion(version, this.#program);
    books.seq += 1;
    books.version = Math.max(books.version, version);
    const outcome = this.#outcomeOf(command, { seq: books.seq, timeMillis, version });
    if (key === undefined) return outcome;
    const entry = { untilMillis: timeMillis + millis, outcome };
    books.keys.set(key, entry);
    this.#expireLater(key, entry);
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

function secondOf(entry: Pick<LastBatch, 'untilMillis'> | undefined): number {
  return Math.ceil((entry?.untilMillis ?? 0) / 1000);
}

function isPromise(value: unknown): boolean {
  return typeof (value as Promise<unknown> | null)?.then === 'function';
}
