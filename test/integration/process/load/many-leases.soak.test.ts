/**
 * The owner of very many leases dies, so all of them expire at the same moment. Other clients
 * hardly notice it.
 */

// Left to the soak, because serving/leases/lease-manager covers the expiry of leases.
// runs alone: it measures times
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { eventually } from '../../../support/process/eventually.ts';
import { Servers } from '../../../support/process/servers.ts';
import { writeDuring } from '../steady-writer.ts';

const leaseCount = 20_000;
const groupSize = 500;
/** Long enough to grant them all. */
const ttlMillis = 30_000;
const keys = { prefix: 'leased/' };

test('20,000 leases expire at once: no write waits a second, and the leader stays', async () => {
  const servers = await Servers.cluster(3, ['--stabilisation', '300']);
  try {
    await servers.untilVoters(3);
    const [owner, other] = [await servers.client(), await servers.client()];
    const grant = async () => {
      const { id: lease } = await owner.grantLease({ ttlMillis });
      await owner.put(`${keys.prefix}${lease}`, 'x', { lease });
      return lease;
    };
    const groups: number[][] = [];
    while (groups.length * groupSize < leaseCount) {
      groups.push(await Promise.all(Array.from({ length: groupSize }, grant)));
    }
    await Promise.all(groups.map((leases) => owner.renewLeases(leases)));
    assert.is((await owner.range(keys, { limit: 1 })).count, leaseCount);
    const { term } = await other.status();
    const areGone = async () => (await owner.leases({ limit: 1 })).leases.length === 0;
    const longestMillis = await writeDuring(other, () => eventually('they expire', areGone));
    assert.is((await other.range(keys)).count, 0);
    assert.ok(longestMillis < 1000, `a write took ${longestMillis} ms`);
    assert.is((await other.status()).term, term);
  } finally {
    await servers.stopAll();
  }
});

test.run();
