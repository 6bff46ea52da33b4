/**
 * Mutants of leases: whose time has ended, what time it is, and who may report it.
 */

import type { Mutant } from './mutant.js';

const leasesTest = 'machine/leases.test.ts';
const leaseManagerTest = 'replica/lease-manager.test.ts';

/** Rules of leases, each broken. */
export const leaseMutants: readonly Mutant[] = [
  {
    name: 'follower-counts-for-itself',
    traps: [35],
    file: 'src/replica/time/lease-manager.ts',
    from: "if (reply?.kind === 'leasesExpired' && !isOwn) this.#time.heard(reply.leaseMillis);",
    to: "if (reply?.kind === 'never' as string) this.#time.heard(0);",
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
    from: 'if (isEnd && clock.monotonicMillis() < this.#endsFrom) return;',
    to: '',
    killer: { file: leaseManagerTest, test: 'a new leader says nothing before it has applied all' },
    why: 'each fail-over ends the leases that were about to be renewed',
  },
  {
    name: 'lease-ends-a-moment-early',
    traps: [],
    file: 'src/machine/deadlines.ts',
    from: '(first.endMillis as number) >= leaseMillis',
    to: '(first.endMillis as number) > leaseMillis',
    killer: { file: leasesTest, test: 'a lease lives its whole life from the next reading on' },
    why: 'readings are cut to milliseconds: a client believes in a lease that has ended',
  },
];
