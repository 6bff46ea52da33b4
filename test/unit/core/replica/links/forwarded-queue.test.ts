/**
 * Commands from followers wait at a busy leader as the calls of its own clients do.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ForwardedQueue } from '../../../../../src/core/replica/links/forwarded-queue.ts';
import {
  encodeCommand,
  isKeepalive,
} from '../../../../../src/service/state/commands/command-codec.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const write = encodeCommand({ op: 'registerSession' });

/** A leader that is behind with applying. */
function busyLeader() {
  const clock = new FakeClock();
  const queue = new ForwardedQueue(clock, () => true, isKeepalive);
  const begun: string[] = [];
  const add = (name: string, command = write): void =>
    queue.add(command, (error) => begun.push(error === null ? name : `${name} ${error.code}`));
  return { clock, begun, add };
}

test('while entries wait to be applied, one command begins in a turn, and renewals at once', () => {
  const { clock, begun, add } = busyLeader();
  for (const name of ['a', 'b', 'c']) add(name);
  add('renewal', encodeCommand({ op: 'renewLeases', leases: [] }));
  assert.equal(begun, ['a', 'renewal']);
  clock.endTurn();
  assert.equal(begun, ['a', 'renewal', 'b']);
});

test('a command is rejected before its follower gives up on it', () => {
  const { clock, begun, add } = busyLeader();
  for (const name of ['a', 'b']) add(name);
  clock.block(3001);
  add('c');
  clock.settle();
  assert.equal(begun, ['a', 'b OVERLOADED', 'c']);
});

test('waiting commands take limited memory, which is free again afterwards', () => {
  const { clock, begun, add } = busyLeader();
  const large = Buffer.concat([write], 16 * 1024 * 1024);
  for (const name of ['a', 'b', 'c', 'd']) add(name, large);
  clock.settle();
  add('e', large);
  assert.equal(begun, ['a', 'd OVERLOADED', 'b', 'c', 'e']);
});

test.run();
