/**
 * Mutants of leases: whose time has ended, what time it is, and who may report it.
 */

import type { Mutant } from './mutant.js';

const leasesTest = 'machine/leases.test.ts';
const outagesTest = 'sim/scenarios/lease-outages.test.ts';
const leaseManagerTest = 'replica/lease-manager.test.ts';

/** Rules of leases, each broken. */
export const leaseMutants: readonly Mutant[] = [
  {
    name: 'follower-counts-for-itself',
    traps: [35],
    file: 'src/replica/time/lease-manager.ts',
    from: 'this.#time.continueFrom(time);',
    to: '',
    killer: { file: leaseManagerTest, test: 'trap 35: no lease ends before its time' },
    why: 'the next leader ends leases by a clock that has nothing to do with the last one',
  },
  {
    name: 'lease-time-of-another-term',
    traps: [37],
    file: 'src/machine/leases/leases.ts',
    from: 'if (counted !== term) {',
    to: 'if (counted < 0) {',
    killer: { file: leasesTest, test: 'trap 37: what a deposed leader says of the time' },
    why: 'what a deposed leader counted ends leases under the next one',
  },
  {
    name: 'no-grace-after-an-election',
    traps: [],
    file: 'src/replica/time/lease-manager.ts',
    from: 'if (outageMillis === 0) return 0;',
    to: 'if (outageMillis >= 0) return 0;',
    killer: { file: outagesTest, test: 'only a follower survives' },
    why: 'each fail-over ends the leases that were about to be renewed',
  },
  {
    name: 'lease-ends-a-moment-early',
    traps: [],
    file: 'src/machine/leases/lease-table.ts',
    from: '(first.endMillis as number) >= nowMillis',
    to: '(first.endMillis as number) > nowMillis',
    killer: { file: leasesTest, test: 'a lease lives its whole life from the next reading on' },
    why: 'readings are cut to milliseconds: a client believes in a lease that has ended',
  },
  {
    name: 'time-without-a-leader-counts',
    traps: [],
    file: 'src/replica/time/time-counter.ts',
    from: 'this.#isOutage ? 0 : stepMillis',
    to: 'stepMillis',
    killer: { file: outagesTest, test: 'only the leader survives' },
    why: 'an outage of the majority deletes the keys of living owners',
  },
  {
    name: 'hanging-disks-count',
    traps: [],
    file: 'src/replica/time/lease-manager.ts',
    from: '|| isStalled ||',
    to: '||',
    killer: { file: outagesTest, test: 'all disks hang' },
    why: 'leases end because their renewals waited for the disks',
  },
  {
    name: 'full-disks-count',
    traps: [],
    file: 'src/replica/time/lease-manager.ts',
    from: ' || this.#deps.alarm.blocksWrites',
    to: '',
    killer: { file: outagesTest, test: 'all disks are full' },
    why: 'leases end because their renewals were rejected',
  },
  {
    name: 'outage-begins-when-noticed',
    traps: [],
    file: 'src/replica/time/lease-manager.ts',
    from: '? this.#pauseMillis + 2 * this.#electionMillis : 0',
    to: '? 0 : 0',
    killer: { file: leaseManagerTest, test: 'the time without a leader counts for ages' },
    why: 'each election takes time from every lease',
  },
  {
    name: 'grace-after-every-election',
    traps: [],
    file: 'src/machine/leases/leases.ts',
    from: 'if (lease.isExtended) continue;',
    to: '',
    killer: { file: outagesTest, test: 'although each leader is killed' },
    why: 'repeated elections keep the lock of a dead holder for ever',
  },
  {
    name: 'short-terms-count-nothing',
    traps: [],
    file: 'src/replica/time/lease-manager.ts',
    from: 'Math.min(intervalMillis, ledMillis / 2)',
    to: '(ledMillis === 0 ? 0 : intervalMillis)',
    killer: { file: outagesTest, test: 'although each leader is killed' },
    why: 'no lease ends while leaders change faster than checkpoints are written',
  },
  {
    name: 'delays-stop-in-an-outage',
    traps: [],
    file: 'src/machine/leases/leases.ts',
    from: 'part.expire(uptimeMillis)',
    to: 'part.expire(leaseMillis)',
    killer: { file: 'machine/queue-guarantees.test.ts', test: 'an outage' },
    why: 'each outage postpones all delayed records',
  },
  {
    name: 'lock-with-an-expired-lease',
    traps: [],
    file: 'src/client/calls/lease-calls.ts',
    from: 'if (read.id === undefined) return',
    to: 'return',
    killer: {
      file: 'client/locks.test.ts',
      test: 'it is taken after an election in which',
    },
    why: 'a client holds a lock whose key was deleted, beside the next holder',
  },
  {
    name: 'old-place-stays-in-the-queue',
    traps: [],
    file: 'src/client/calls/lock-queue.ts',
    from: 'this.#persist(revoke, waiting).then',
    to: 'revoke().then',
    killer: {
      file: 'client/locks.test.ts',
      test: 'a waiter does not wait for the place that it had',
    },
    why: 'after an outage, a queue waits for places that nobody has',
  },
  {
    name: 'close-revokes-twice',
    traps: [],
    file: 'src/client/core.ts',
    from: "!hasCode(error, 'STOPPING')",
    to: 'false',
    killer: { file: 'client/locks.test.ts', test: 'closing revokes a lease only once' },
    why: "another client's lease ends",
  },
  {
    name: 'lost-id-is-revoked',
    traps: [],
    file: 'src/client/calls/lease.ts',
    from: '!this.#reusable.has(lease)',
    to: 'true',
    killer: { file: 'client/locks.test.ts', test: 'does not revoke a lost lease' },
    why: "another client's lease ends",
  },
];
