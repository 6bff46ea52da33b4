/**
 * A server that finds its own key at another address: itself, or a copy of its data directory; and
 * who of two copies ends. Also whose reports of a copy it believes.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../../../src/service/proto/client/client-messages.ts';
import { CopyAlarm } from '../../../../../src/service/server/data-directory/copy-alarm.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

interface Seen {
  readonly id?: string;
  readonly hasServed?: boolean;
  readonly peerId?: string;
  readonly memberId?: number | null;
  readonly members?: number;
}

function statusOf({ id = 'own', hasServed = false, ...more }: Seen): ClusterStatus {
  const { peerId = 'key', memberId = 1, members = 1 } = more;
  const self = { name: 'a', peerId, memberId, run: { id, hasServed } };
  return { self, members: Array.from({ length: members }) } as unknown as ClusterStatus;
}

/** What a server does that finds another one: `ends`, `reports` or `nothing`. */
async function meeting(own: Seen, other: Seen): Promise<string> {
  const log = new EventLog();
  let ended = '';
  const watch = new CopyAlarm({
    clock: new FakeClock(),
    log,
    status: () => statusOf(own),
    ask: async () => statusOf({ id: 'other', ...other }),
    stop: (reason) => {
      ended = reason;
    },
  });
  watch.ownKeyAt('there:1');
  await new Promise((resolve) => setImmediate(resolve));
  const reported = [...log.events, ended].join('');
  if (reported !== '')
    assert.match(reported, /runs on a copy of the data directory of a, at there:1/);
  if (ended !== '') return 'ends';
  return reported === '' ? 'nothing' : 'reports';
}

const rows: readonly (readonly [why: string, own: Seen, other: Seen, what: string])[] = [
  ['it is itself, under another address', {}, { id: 'own' }, 'nothing'],
  ['another server answers by now', {}, { peerId: 'another' }, 'nothing'],
  ['neither has answered a write', {}, {}, 'ends'],
  ['the other one has', {}, { hasServed: true }, 'ends'],
  ['this one has, the other has not', { hasServed: true }, {}, 'reports'],
  [
    'both have: nobody can tell whose writes count',
    { hasServed: true },
    { hasServed: true },
    'ends',
  ],
  ['other members can check', { members: 3 }, { hasServed: true }, 'reports'],
  ['it is in no cluster', { memberId: null }, { hasServed: true }, 'reports'],
];

for (const [why, own, other, what] of rows) {
  test(`${why}: ${what}`, async () => {
    assert.is(await meeting(own, other), what);
  });
}

const reason =
  'a copy of the data directory of member 3 (c) is in use, at c:1 and at d:1; stop one of them';
const members = [
  { id: 1, peerId: 'peer-a', incarnation: 'aa', name: 'a' },
  { id: 2, peerId: 'peer-b', incarnation: 'bb', name: 'b' },
];

function alarmed(isMember = true) {
  const clock = new FakeClock();
  const log = new CollectedLog();
  const ended: string[] = [];
  const alarm = new CopyAlarm({
    clock,
    log,
    status: () => ({ members: isMember ? members : [] }) as unknown as ClusterStatus,
    ask: () => Promise.reject(new Error('nobody is asked')),
    stop: (why) => ended.push(why),
  });
  const events = (): readonly string[] => log.lines.map(({ level, event }) => `${level} ${event}`);
  return { alarm, clock, ended, events };
}

test('rejected by one member, it reports it once and ends', () => {
  const { alarm, ended, events } = alarmed();
  alarm.reported('peer-a', { isRejected: true, reason });
  alarm.reported('peer-b', { isRejected: true, reason });
  assert.equal(ended, [`a rejects it: ${reason}`]);
  assert.equal(events(), ['error a copy of the data directory of this server is in use: stopping']);
});

test('an unknown peer is not believed: it goes on', () => {
  const { alarm, ended, events } = alarmed();
  alarm.reported('peer-x', { isRejected: true, reason });
  alarm.reported('peer-x', { isRejected: false, reason });
  assert.equal([ended, events()], [[], []]);
});

test('a server that is in no cluster believes nobody, and asks on', () => {
  const { alarm, ended } = alarmed(false);
  alarm.reported('peer-a', { isRejected: true, reason });
  assert.equal(ended, []);
});

test('when the other one was rejected it reports it, once a minute, and goes on', () => {
  const { alarm, clock, ended, events } = alarmed();
  for (const peer of ['peer-a', 'peer-b']) alarm.reported(peer, { isRejected: false, reason });
  assert.equal(events(), ['error a copy of the data directory of this server was rejected']);
  clock.pass(60_000);
  alarm.reported('peer-a', { isRejected: false, reason });
  assert.is(events().length, 2);
  assert.equal(ended, []);
});

test.run();
