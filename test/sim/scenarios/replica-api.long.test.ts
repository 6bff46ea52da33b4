/**
 * What a front end can read without waiting: the server's role in its cluster, and its own state.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CommandOutcome, KeysRead, Outcome } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { range } from '../../support/state/key-ops.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

test('place, term and revision are known, and a stale read is answered at once', async () => {
  await inMacroTask(() => {
    const options = { seed: 1, seconds: 0, servers: 1, without: new Set<never>(), traceLines: 0 };
    const world = new World(options, calmSwarm(1));
    watch(world.checkers);
    world.populate();
    for (const client of world.clients) client.rest();
    const replicaOf = () => world.hosts[0]?.server?.replica ?? null;
    world.runTo(60_000, () => replicaOf()?.status().leader != null);
    const replica = replicaOf();
    if (replica === null) return assert.unreachable('no server');
    const before = replica.revision;
    const written: CommandOutcome[] = [];
    const key = Uint8Array.of(97);
    const put = { op: 'put', tag: null, key, value: key, lease: 0, prevKv: false } as const;
    replica.execute(encodeCommand(put), (outcome) => written.push(outcome));
    world.runTo(world.scheduler.nowMillis + 5000, () => written.length > 0);
    assert.ok(written[0]?.ok);
    assert.is(replica.revision, before + 1);
    const { clusterId, term, self } = replica.status();
    assert.equal(
      [replica.clusterId, replica.term, replica.memberId],
      [clusterId, term, self.memberId],
    );
    const read: Outcome<KeysRead>[] = [];
    replica.readKeys(range('a'), 'stale', (outcome) => read.push(outcome));
    assert.is(read[0]?.ok && read[0].value.revision, before + 1, 'within the call');
  });
});

test.after(() => watch(null));
test.run();
