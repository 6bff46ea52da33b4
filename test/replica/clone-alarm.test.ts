/**
 * What a server believes of those who say that its data directory runs twice, and what it does
 * then.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CloneAlarm } from '../../src/replica/health/clone-alarm.js';
import { CollectedLog } from '../transport/transport-world.js';
import { HandClock } from './hand-clock.js';

const reason =
  'a copy of the data directory of member 3 (c) is in use, at c:1 and at d:1; stop one of them';
const members = [
  { id: 1, peerId: 'peer-a', incarnation: 'aa', name: 'a' },
  { id: 2, peerId: 'peer-b', incarnation: 'bb', name: 'b' },
];

function alarmed(isMember = true) {
  const clock = new HandClock();
  const log = new CollectedLog();
  const ended: string[] = [];
  const rejected: string[] = [];
  const alarm = new CloneAlarm({
    clock,
    log,
    members: () => (isMember ? members : []),
    rejected: (peer, why) => rejected.push(`${peer}: ${why}`),
    ranTwice: (why) => ended.push(why),
  });
  const events = (): readonly string[] => log.lines.map(({ level, event }) => `${level} ${event}`);
  return { alarm, clock, ended, rejected, events };
}

test('rejected by one member, it reports it once and ends', () => {
  const { alarm, ended, rejected, events } = alarmed();
  alarm.cloned('peer-a', { isRejected: true, reason });
  alarm.cloned('peer-b', { isRejected: true, reason });
  assert.equal(ended, [`a rejects it: ${reason}`]);
  assert.equal(events(), ['error a copy of the data directory of this server is in use: stopping']);
  assert.equal(rejected, []);
});

test('an unknown peer is not believed: it goes on', () => {
  const { alarm, ended, rejected, events } = alarmed();
  alarm.cloned('peer-x', { isRejected: true, reason });
  alarm.cloned('peer-x', { isRejected: false, reason });
  assert.equal([ended, events()], [[], []]);
  assert.equal(rejected, [`peer-x: ${reason}`]);
});

test('a server that is in no cluster believes nobody, and asks on', () => {
  const { alarm, ended, rejected } = alarmed(false);
  alarm.cloned('peer-a', { isRejected: true, reason });
  assert.equal([ended, rejected], [[], [`peer-a: ${reason}`]]);
});

test('when the other one was rejected it reports it, once a minute, and goes on', () => {
  const { alarm, clock, ended, events } = alarmed();
  for (const peer of ['peer-a', 'peer-b']) alarm.cloned(peer, { isRejected: false, reason });
  assert.equal(events(), ['error a copy of the data directory of this server was rejected']);
  clock.pass(60_000);
  alarm.cloned('peer-a', { isRejected: false, reason });
  assert.is(events().length, 2);
  assert.equal(ended, []);
});

test.run();
