/**
 * A server that finds its own key at another address: itself, or a copy of its data directory; and
 * who of two copies ends.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CopyDetector } from '../../src/server/directory/copy-detector.js';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { HandClock } from '../replica/hand-clock.js';
import { EventLog } from '../storage/wal-fixture.js';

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
  const watch = new CopyDetector({
    clock: new HandClock(),
    log,
    status: () => statusOf(own),
    ask: async () => statusOf({ id: 'other', ...other }),
    ranTwice: (reason) => {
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

test.run();
