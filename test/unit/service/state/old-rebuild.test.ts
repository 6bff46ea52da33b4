/**
 * A log that began in format 9 may have the entry with which `force-new-cluster` then rebuilt a
 * cluster. Every member must apply it as that version did, or later entries mean something else.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Configuration } from '../../../../src/core/raft/types.ts';
import { Machine } from '../../../../src/service/state/machine.ts';

test('revisions continue at the time of the entry that replaces a cluster, and only there', () => {
  const members = [{ id: 1, peerId: 'peer', incarnation: 'first', name: 'a' }];
  const roles = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [] };
  const first: Configuration = { ...roles, members, reason: '' };
  const rebuilt = { ...first, replaces: [{ clusterId: 'lost', sharedIndex: 1 }] };
  const machine = new Machine({ index: 1, term: 1, configuration: first, configurationIndex: 1 });
  const [before, timeMillis] = [machine.revision, Date.UTC(2027, 0, 1)];
  const revisions = [first, rebuilt, rebuilt].map((configuration, at) => {
    machine.applyConfiguration(
      { index: at + 2, term: 1, timeMillis: timeMillis + at },
      configuration,
    );
    return machine.revision;
  });
  assert.equal(revisions, [before, (timeMillis + 1) * 1000, (timeMillis + 1) * 1000]);
});

test.run();
