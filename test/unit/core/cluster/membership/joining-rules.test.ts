/**
 * The rules for servers that meet: who may have a name, and who gives up its unused cluster.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { givesUpFor } from '../../../../../src/core/cluster/bootstrap/rules/giving-up.ts';
import { nameStatus } from '../../../../../src/core/cluster/membership/planner/member-health.ts';
import { deadFor, silent, well, world } from './planner-world.ts';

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

// [the other cluster, its server, whether it may give up, gives up]
const givingUpRows = [
  ['is in use', 'z', false, true],
  ['is unused, and comes first', 'a', true, true],
  ['is unused, and comes later', 'z', true, false],
] as const;

for (const [what, name, mayGiveUp, givesUp] of givingUpRows) {
  test(`a server ${givesUp ? 'gives up' : 'stays'} if the other cluster ${what}`, () => {
    const other = { name, peerId: 'other', mayGiveUp };
    assert.is(givesUpFor(other, { name: 'm', peerId: 'self' }), givesUp);
  });
}

test.run();
