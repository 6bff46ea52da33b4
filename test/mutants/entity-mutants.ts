/**
 * Mutants of record keys, of follows of a key or a prefix, and of appends in transactions.
 */

import type { Mutant } from './mutant.js';

const killedBy = (test: string) => ({ file: 'client/entities.test.ts', test });

/** Their rules, each broken. */
export const entityMutants: readonly Mutant[] = [
  {
    name: 'last-of-key-ignored',
    traps: [],
    file: 'src/machine/streams/stream-validation.ts',
    from: 'if (expected === conditions.lastOfKey) return null;',
    to: 'if (expected >= conditions.lastOfKey) return null;',
    killer: killedBy('writers of different keys do not conflict'),
    why: 'two writers spend the same money',
  },
  {
    name: 'appends-of-a-transaction-unchecked',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'appends.length > 0 ? this.#parts.streams.validateAppends(appends) : null',
    to: 'null',
    killer: killedBy('a transaction appends to several streams'),
    why: 'a transfer is done although its condition does not hold',
  },
  {
    name: 'appends-in-two-branches',
    traps: [],
    file: 'src/machine/keys/key-validation.ts',
    from: 'return other === own;',
    to: 'return true;',
    killer: killedBy('a transaction may not append to one stream in two branches'),
    why: 'a reader gets the record of the branch that was not executed',
  },
  {
    name: 'prefix-follow-skips-a-trim',
    traps: [],
    file: 'src/replica/reads/prefix-reader.ts',
    from: 'trim.index > beganAt && trim.recordIndex >= index',
    to: 'trim.index < 0',
    killer: killedBy('a follow of a prefix fails if records'),
    why: 'a reader misses records and never knows',
  },
  {
    name: 'prefix-follow-repeats-an-entry',
    traps: [],
    file: 'src/replica/reads/prefix-reader.ts',
    from: 'stream < last.stream ? last.index + 1 : last.index',
    to: 'last.index',
    killer: killedBy('a follow of a prefix gives the log order'),
    why: 'a reader gets a part of a transaction twice after a lost connection',
  },
  {
    name: 'prefix-read-behind-position',
    traps: [],
    file: 'src/replica/reads/prefix-reader.ts',
    from: 'machine.appliedIndex < this.#last.index',
    to: 'machine.appliedIndex < 0',
    killer: { file: 'replica/prefix-reader.test.ts', test: 'no record is repeated' },
    why: 'a follow repeats records after a failover',
  },
];
