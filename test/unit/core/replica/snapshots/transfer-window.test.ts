/**
 * How much of a snapshot may be on its way: the window against links and disks of all speeds.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { TransferWindow } from '../../../../../src/core/replica/snapshots/snapshot-sender.ts';

const mebibyte = 1024 * 1024;

interface Link {
  readonly name: string;
  /** What the link, or the disk behind it, takes a second. */
  readonly bytesPerSecond: number;
  /** There and back. */
  readonly roundTripMillis: number;
}

interface Outcome {
  readonly bytesPerSecond: number;
  /** How long a message sent behind the snapshot waits at worst, after the first second. */
  readonly queueMillisMax: number;
  readonly frameBytesMax: number;
}

/** Sends for some seconds over a link that takes frames one after the other. */
function run({ bytesPerSecond, roundTripMillis }: Link, seconds: number): Outcome {
  const window = new TransferWindow(() => roundTripMillis);
  const answers: { readonly at: number; readonly fileOffset: number }[] = [];
  let now = 0;
  let fileOffset = 0;
  let freeAt = 0;
  let queueMillisMax = 0;
  let frameBytesMax = 0;
  while (now < seconds * 1000) {
    while (window.isOpen) {
      const bytes = window.frameBytes;
      fileOffset += bytes;
      window.sent({ entriesAfter: 0, fileOffset }, bytes, now);
      freeAt = Math.max(freeAt, now) + (bytes / bytesPerSecond) * 1000;
      answers.push({ at: freeAt + roundTripMillis, fileOffset });
      frameBytesMax = Math.max(frameBytesMax, bytes);
    }
    if (now > 1000) queueMillisMax = Math.max(queueMillisMax, freeAt - now);
    const next = answers.shift();
    assert.ok(next !== undefined, 'the window is closed and nothing is on its way');
    now = Math.max(now, next.at);
    window.taken({ entriesAfter: 0, fileOffset: next.fileOffset }, now);
  }
  return { bytesPerSecond: (fileOffset / now) * 1000, queueMillisMax, frameBytesMax };
}

const links: readonly Link[] = [
  { name: 'loopback', bytesPerSecond: 500e6, roundTripMillis: 0.2 },
  { name: 'gigabit', bytesPerSecond: 118e6, roundTripMillis: 0.5 },
  { name: '100 Mbit/s', bytesPerSecond: 11.8e6, roundTripMillis: 1 },
  { name: 'a DSL line', bytesPerSecond: 1.2e6, roundTripMillis: 20 },
  { name: 'a gigabit to the next country', bytesPerSecond: 118e6, roundTripMillis: 30 },
  { name: '100 Mbit/s to another continent', bytesPerSecond: 11.8e6, roundTripMillis: 220 },
];

for (const link of links) {
  test(`${link.name}: used, and nothing waits behind a snapshot for long`, () => {
    const { bytesPerSecond, queueMillisMax, frameBytesMax } = run(link, 10);
    const share = bytesPerSecond / link.bytesPerSecond;
    assert.ok(share > 0.7, `${Math.round(share * 100)} % of the link`);
    // Over a long distance a queue is noticed late, but before it doubles the round trip.
    const bound = Math.max(110, link.roundTripMillis * 0.7);
    assert.ok(queueMillisMax <= bound, `a message waits for ${Math.round(queueMillisMax)} ms`);
    assert.ok(frameBytesMax <= mebibyte);
  });
}

test('a link that becomes slow is noticed within some answers', () => {
  const window = new TransferWindow(() => 0);
  let now = 0;
  let fileOffset = 0;
  const roundTrip = (millis: number): number => {
    const begun = fileOffset;
    while (window.isOpen) {
      fileOffset += window.frameBytes;
      window.sent({ entriesAfter: 0, fileOffset }, window.frameBytes, now);
    }
    now += millis;
    window.taken({ entriesAfter: 0, fileOffset }, now);
    return fileOffset - begun;
  };
  for (let i = 0; i < 10; i++) roundTrip(5);
  assert.ok(roundTrip(5) >= 4 * mebibyte);
  for (let i = 0; i < 8; i++) roundTrip(400);
  assert.ok(roundTrip(400) <= 64 * 1024);
});

test('an answer that comes twice, or late, counts once', () => {
  const window = new TransferWindow(() => 0);
  window.sent({ entriesAfter: 10, fileOffset: 0 }, 1000, 0);
  window.sent({ entriesAfter: 20, fileOffset: 0 }, 2000, 0);
  assert.is(window.taken({ entriesAfter: 20, fileOffset: 0 }, 1), 3000);
  assert.is(window.taken({ entriesAfter: 20, fileOffset: 0 }, 2), 0);
  assert.is(window.taken({ entriesAfter: 10, fileOffset: 0 }, 3), 0);
});

test('of entries and file, what comes later is taken later', () => {
  const window = new TransferWindow(() => 0);
  window.sent({ entriesAfter: 10, fileOffset: 0 }, 1, 0);
  window.sent({ entriesAfter: 10, fileOffset: 50 }, 2, 0);
  assert.is(window.taken({ entriesAfter: 10, fileOffset: 0 }, 1), 1);
  assert.is(window.taken({ entriesAfter: 10, fileOffset: 50 }, 1), 2);
});

test.run();
