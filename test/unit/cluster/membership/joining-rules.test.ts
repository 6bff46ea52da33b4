/**
 * The rules for servers that meet: who may have a name, and who gives up its unused cluster.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { givesUpFor } from '../../../../src/cluster/bootstrap/rules/giving-up.js';
import { nameStatus } from '../../../../src/cluster/membership/planner/member-health.js';
import { deadFor, silent, well, world } from './planner-world.js';

const nameRows = [
  ['nobody has the name', 's9', well, 'free'],
  ['the leader has it', 's1', well, 'taken'],
  ['a member that answers has it', 's3', well, 'taken'],
  ['a member that has not answered yet has it', 's3', silent, 'unknown'],
  [
    'a member that was silent for seconds has it',
    's3',
    { ...silent, silentForMillis: 3000 },
    'free',
  ],
  ['a member that has just died has it', 's3', deadFor(100), 'free'],
] as const;

for (const [what, name, view, status] of nameRows) {
  test(`if ${what}, a name is ${status}`, () => {
    assert.is(nameStatus(world([1, 2, 3], [], { 3: view }), { name, peerId: 'new' }), status);
  });
}

// [the other cluster, its server, whether it may give up, found for ms, with PEERS, gives up]
const givingUpRows = [
  ['was just found at its peers', 'a', false, 1900, true, false],
  ['is in use, at its peers', 'z', false, 2000, true, true],
  ['comes first, at its peers', 'a', true, 2000, true, true],
  ['comes later, at its peers', 'z', true, 4900, true, false],
  ['comes later and stays, at its peers', 'z', true, 5000, true, true],
  ['has its name, at its peers', 'm', false, 2000, true, true],
  ['was just found by mDNS', 'a', false, 1900, false, false],
  ['is in use, by mDNS', 'z', false, 2000, false, true],
  ['comes first, by mDNS', 'a', true, 2000, false, true],
  ['comes later, by mDNS', 'z', true, 60_000, false, false],
] as const;

for (const [what, name, mayGiveUp, foundForMillis, hasPeers, givesUp] of givingUpRows) {
  test(`a server ${givesUp ? 'gives up' : 'stays'} if the other cluster ${what}`, () => {
    const other = { servers: [{ name, peerId: 'other' }], mayGiveUp, foundForMillis };
    assert.is(givesUpFor(other, { name: 'm', peerId: 'self' }, hasPeers), givesUp);
  });
}

test.run();
