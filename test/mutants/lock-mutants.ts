/**
 * Mutants of leases and locks: no lease ends early, and no lock has too many holders.
 */

import type { Mutant } from './mutant.ts';

export const lockMutants: readonly Mutant[] = [
  // Leases
  {
    name: 'follower-counts-for-itself',
    traps: [35],
    file: 'src/service/serving/leases/lease-manager.ts',
    from: 'this.#time.continueFrom(time);',
    to: '',
    killer: {
      file: 'unit/service/serving/leases/lease-manager.test.ts',
      test: 'trap 35: no lease ends before its time',
    },
    why: 'a new leader does not continue the lease time of the log, so leases end early',
  },
  {
    name: 'lease-time-of-another-term',
    traps: [37],
    file: 'src/service/state/leases/leases.ts',
    from: 'if (counted !== term) {',
    to: 'if (counted < 0) {',
    killer: {
      file: 'unit/service/state/leases/leases.long.test.ts',
      test: 'trap 37: what a deposed leader says of the time',
    },
    why: 'the lease time of a deposed leader ends leases under the next one',
  },
  {
    name: 'no-grace-after-an-election',
    file: 'src/service/serving/leases/lease-manager.ts',
    from: 'if (outageMillis === 0) return 0;',
    to: 'if (outageMillis >= 0) return 0;',
    killer: { file: 'sim/scenarios/lease-outages.long.test.ts', test: 'only a follower survives' },
    why: 'each failover ends the leases that were about to be renewed',
  },
  {
    name: 'lease-ends-a-moment-early',
    file: 'src/service/state/leases/lease-table.ts',
    from: '(first.endMillis as number) >= nowMillis',
    to: '(first.endMillis as number) > nowMillis',
    killer: {
      file: 'unit/service/state/leases/leases.long.test.ts',
      test: 'a lease lives its whole life from the next reading on',
    },
    why: 'a lease ends up to a millisecond before its client expects it',
  },
  {
    name: 'time-without-a-leader-counts',
    file: 'src/service/serving/leases/time-counter.ts',
    from: 'this.#isOutage ? 0 : stepMillis',
    to: 'stepMillis',
    killer: { file: 'sim/scenarios/lease-outages.long.test.ts', test: 'only the leader survives' },
    why: 'an outage of the majority deletes the keys of living owners',
  },
  {
    name: 'monotonic-jump-counts',
    file: 'src/service/serving/leases/time-counter.ts',
    from: 'Math.min(passedMillis, stepMillisMax)',
    to: 'passedMillis',
    killer: {
      file: 'unit/service/serving/leases/lease-manager.test.ts',
      test: 'a monotonic clock that jumps',
    },
    why: 'one broken clock ends all leases, and trims young records',
  },
  {
    name: 'lease-kept-by-an-overwritten-key',
    file: 'src/service/state/keys/key-values.ts',
    from: '    this.leaseKeys.remove(old);',
    to: '    if (now.lease !== 0) this.leaseKeys.remove(old);',
    killer: {
      file: 'unit/service/state/keys/key-values.long.test.ts',
      test: 'thousands of histories go as those of the plain twin',
    },
    why: 'a key is deleted with a lease to which it is no longer attached',
  },
  {
    name: 'lost-id-is-revoked',
    file: 'src/service/client/calls/lease.ts',
    from: '!this.#reusable.has(lease)',
    to: 'true',
    killer: {
      file: 'unit/service/client/locks.long.test.ts',
      test: 'does not revoke a lost lease',
    },
    why: 'a client revokes the id of a lost lease, which another client may have by now',
  },
  {
    name: 'restore-reuses-lease-ids',
    file: 'src/service/state/machine.ts',
    from: '    leases.beginAnew(floor);\n',
    to: '',
    killer: {
      file: 'unit/service/state/new-cluster.test.ts',
      test: 'a later restore has higher revisions',
    },
    why: 'the holder of a lost lease renews or revokes that of another client',
  },

  // Locks
  {
    name: 'lock-with-an-expired-lease',
    file: 'src/service/client/calls/lease-calls.ts',
    from: 'if (read.id === undefined) return',
    to: 'return',
    killer: {
      file: 'unit/service/client/locks.long.test.ts',
      test: 'it is taken after an election in which',
    },
    why: 'a client holds a lock whose key was deleted, beside the next holder',
  },
  {
    name: 'fence-left-at-home',
    file: 'src/service/state/commands/built-commands.ts',
    from: 'if (fence === undefined) return op;',
    to: 'if (fence === undefined || fence.createRevision > 0) return op;',
    killer: {
      file: 'unit/service/client/locks.long.test.ts',
      test: 'an old holder has lost it before another has it',
    },
    why: 'a paused former holder of a lock overwrites what the next holder wrote',
  },
  {
    name: 'claim-of-a-key-made-anew',
    file: 'src/service/state/keys/key-transaction.ts',
    from: 'if (made === createRevision && made > 0) return null;',
    to: 'if (made > 0) return null;',
    killer: {
      file: 'unit/service/state/keys/sequential-keys.test.ts',
      test: 'an append under a claim is done while its key stands',
    },
    why: 'a former holder of a lock can append, because the next one has the same key',
  },
  {
    name: 'first-because-one-has-gone',
    file: 'src/service/api/common/lock-turn.ts',
    from: 'revision + 1, readQueue);',
    to: 'revision + 1, () => this.#end()?.(null));',
    killer: {
      file: 'unit/service/client/locks.long.test.ts',
      test: 'a waiter that gives up leaves its place',
    },
    why: 'a waiter gets a held lock, because the waiter before it gave up',
  },
  {
    name: 'held-though-lost-before',
    file: 'src/service/client/calls/lock-queue.ts',
    from: 'if (lease.remainingMillis > 0) return true;',
    to: 'if (lease.remainingMillis >= 0) return true;',
    killer: {
      file: 'unit/service/client/lost-locks.test.ts',
      test: 'a waiter that is paused when its turn',
    },
    why: 'a client is given a lock whose lease has already ended',
  },
  {
    name: 'loss-told-late',
    file: 'src/service/client/calls/lease.ts',
    from: 'wait = Math.min(wait, ttlMillis / checksPerTtl, remainingMillis);',
    to: 'wait = Math.min(wait, ttlMillis / checksPerTtl);',
    killer: {
      file: 'unit/service/client/lease.test.ts',
      test: 'a lease is lost at the moment at which its life has ended',
    },
    why: 'a holder learns that it has lost its lock only after another client has it',
  },
  {
    name: 'command-outlives-its-lease',
    file: 'src/service/cli/common/child-command.ts',
    from: 'endMillis - ttlMillis * marginShare,',
    to: 'endMillis + ttlMillis,',
    killer: { file: 'unit/service/cli/locks.test.ts', test: 'a command is ended before its lock' },
    why: 'the commands of two holders of a lock run at once',
  },
  {
    name: 'holders-disagree',
    file: 'src/service/api/quorate/methods/lock-methods.ts',
    from: "return { op: 'txn', compares, success, failure: [] };",
    to: "return { op: 'txn', compares: compares.slice(9), success, failure: [] };",
    killer: {
      file: 'unit/service/client/semaphore.test.ts',
      test: 'another number of holders is rejected',
    },
    why: 'a client shares a lock with one that has asked for it exclusively',
  },
  {
    name: 'release-ignores-its-token',
    file: 'src/service/client/calls/lock-calls.ts',
    from: 'token === undefined || one.token === token',
    to: 'one.token > 0',
    killer: {
      file: 'unit/service/client/lock-release.test.ts',
      test: 'only the token that holds it is released',
    },
    why: 'an operator takes the lock from a holder that has got it since',
  },
  {
    name: 'unread-queue-counts-as-empty',
    file: 'src/service/api/common/lock-turn.ts',
    from: 'found?.more',
    to: 'found === null',
    killer: {
      file: 'unit/service/api/common/lock-turn.test.ts',
      test: 'nobody gets a lock because',
    },
    why: 'a lock has too many holders, because a part of its queue was not read',
  },
  {
    name: 'repeat-releases-a-held-lock',
    file: 'src/service/api/common/lock-turn.ts',
    from: 'success: [], failure',
    to: 'success: [remove], failure',
    killer: {
      file: 'unit/service/api/common/lock-turn.test.ts',
      test: 'a repeated call never deletes',
    },
    why: 'a repeated call deletes the key of a held lock, so two clients hold it',
  },
  {
    name: 'lock-granted-after-its-lease',
    file: 'src/service/api/common/lock-turn.ts',
    from: 'own?.keys[0]?.createRevision !== createRevision',
    to: 'own?.keys[0]?.createRevision === -createRevision',
    killer: { file: 'integration/api/quorate-api.long.test.ts', test: 'whose lease ends' },
    why: 'a waiter whose lease has ended is granted the lock, beside the real holder',
  },
];
