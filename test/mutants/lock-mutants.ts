/**
 * Mutants of locks: whose turn it is, who is woken, and what an old holder may still write.
 */

import type { Mutant } from './mutant.js';

const locksTest = 'client/locks.test.ts';
const leaseTest = 'client/lease.test.ts';
const keysTest = 'machine/sequential-keys.test.ts';

/** Rules of locks, each broken. */
export const lockMutants: readonly Mutant[] = [
  {
    name: 'fence-left-at-home',
    traps: [],
    file: 'src/machine/commands/built-commands.ts',
    from: 'if (fence === undefined) return op;',
    to: 'if (fence === undefined || fence.createRevision > 0) return op;',
    killer: { file: locksTest, test: 'an old holder has lost it before another has it' },
    why: 'who was stopped for a minute overwrites what the next holder wrote',
  },
  {
    name: 'claim-of-a-key-made-anew',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'if (made === createRevision && made > 0) return null;',
    to: 'if (made > 0) return null;',
    killer: { file: keysTest, test: 'an append under a claim is done while its key stands' },
    why: 'an old holder appends because another one has the same key',
  },
  {
    name: 'number-taken-overwritten',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'if (sequential === true && old !== null) return numberTaken;',
    to: '',
    killer: { file: keysTest, test: 'one whose number was written by hand before' },
    why: 'a new key is an old one: two believe that it is theirs',
  },
  {
    name: 'waits-for-the-wrong-one',
    traps: [],
    file: 'src/api/base/lock-turn.ts',
    from: '{ ...older, descending: true,',
    to: '{ ...older, descending: false,',
    killer: { file: locksTest, test: 'waiters have it in the order in which they came' },
    why: 'a release wakes nobody, or the whole herd',
  },
  {
    name: 'first-because-one-has-gone',
    traps: [],
    file: 'src/api/base/lock-turn.ts',
    from: 'revision + 1, look);',
    to: 'revision + 1, () => this.#end()?.(null));',
    killer: { file: locksTest, test: 'a waiter that gives up leaves its place' },
    why: 'two hold a lock because someone between them was tired of waiting',
  },
  {
    name: 'place-kept-by-who-gave-up',
    traps: [],
    file: 'src/client/calls/lock-queue.ts',
    from: 'this.#leave(() => lease.revoke(), waitLimit);',
    to: '',
    killer: { file: locksTest, test: 'who does not wait for ever is told who holds it' },
    why: 'a lock goes to someone who does not want it any more, and stays there',
  },
  {
    name: 'held-though-lost-before',
    traps: [],
    file: 'src/client/calls/lock-queue.ts',
    from: 'if (lease.remainingMillis > 0) return true;',
    to: 'if (lease.remainingMillis >= 0) return true;',
    killer: { file: 'client/lost-locks.test.ts', test: 'a waiter that is paused when its turn' },
    why: 'a lock is given out that was lost already, and nobody is told so any more',
  },
  {
    name: 'loss-told-late',
    traps: [],
    file: 'src/client/calls/lease.ts',
    from: 'wait = Math.min(wait, ttlMillis / checksPerTtl, remainingMillis);',
    to: 'wait = Math.min(wait, ttlMillis / checksPerTtl);',
    killer: { file: leaseTest, test: 'a lease is lost at the moment at which its life has ended' },
    why: 'another has the lock already when its old holder is asked to stop',
  },
  {
    name: 'short-lease-forgotten-beside-long-ones',
    traps: [],
    file: 'src/client/calls/lease.ts',
    from: 'if (this.#look !== null && this.#lookAt <= lookAt) return;',
    to: 'if (this.#look !== null) return;',
    killer: { file: leaseTest, test: 'a short lease is kept beside long ones' },
    why: 'a lock of a second is lost because its client has another of a minute',
  },
  {
    name: 'semaphore-watches-one-key',
    traps: [],
    file: 'src/api/base/lock-turn.ts',
    from: 'end: holders === 1 ? null : key }',
    to: 'end: null }',
    killer: { file: 'client/semaphore.test.ts', test: 'whichever holder leaves' },
    why: 'a place of a semaphore stays free while clients wait for it',
  },
  {
    name: 'holders-disagree',
    traps: [],
    file: 'src/api/quorate/lock-methods.ts',
    from: "return { op: 'txn', compares, success, failure: [] };",
    to: "return { op: 'txn', compares: compares.slice(9), success, failure: [] };",
    killer: { file: 'client/semaphore.test.ts', test: 'another number of holders is rejected' },
    why: 'a client shares a lock with one that believes that it is alone',
  },
  {
    name: 'released-holder-not-told',
    traps: [],
    file: 'src/api/quorate/lock-methods.ts',
    from: 'reported: look, ended: look',
    to: 'reported: () => {}, ended: look',
    killer: { file: 'client/lock-release.test.ts', test: 'the holder is told at once' },
    why: 'a holder goes on working beside the next one',
  },
  {
    name: 'release-ignores-its-token',
    traps: [],
    file: 'src/client/calls/lock-calls.ts',
    from: 'token === undefined || one.token === token',
    to: 'one.token > 0',
    killer: {
      file: 'client/lock-release.test.ts',
      test: 'only the token that holds it is released',
    },
    why: 'an operator takes the lock from a holder that has got it since',
  },
  {
    name: 'release-deletes-plain-keys',
    traps: [],
    file: 'src/api/quorate/lock-methods.ts',
    from: 'keys.filter(isInQueue)',
    to: 'keys',
    killer: { file: 'client/lock-release.test.ts', test: "only the keys of etcd's locks" },
    why: 'a wrong name of a lock deletes data',
  },
];
