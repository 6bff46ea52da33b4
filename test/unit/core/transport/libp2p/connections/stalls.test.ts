/**
 * Which silence of a connection is a stall, and when a link counts as stalling.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  Silence,
  silenceLimits,
} from '../../../../../../src/core/transport/libp2p/connections/silence.ts';
import { StallCounter } from '../../../../../../src/core/transport/libp2p/connections/stall-counter.ts';
import { tickMillis } from '../../../../../../src/core/transport/libp2p/transport-options.ts';

/** Until which age of the connection something arrives at each tick, milliseconds. */
interface Arrivals {
  readonly first: number;
  /** Whole messages on the second connection, with its keepalives. */
  readonly second: number;
  /** Bytes on its socket. @default as `second` */
  readonly bytes?: number;
}

/** How a connection ends within a minute. */
function endOf({ first, second, bytes = second }: Arrivals): string {
  const silence = new Silence();
  let read = 0;
  while (silence.ageMillis < 60_000) {
    const age = silence.ageMillis;
    if (age < first) silence.receivedOnFirst();
    if (age < second) silence.keepaliveOnSecond();
    if (age < bytes) read += 1;
    silence.tick(tickMillis, read);
    if (silence.exceeds(silenceLimits(0, 0))) return silence.isOneSided ? 'stalled' : 'silent';
  }
  return 'open';
}

const always = Number.POSITIVE_INFINITY;

test('a connection has stalled only if the other one shows that the peer runs', () => {
  const rows: readonly (readonly [string, Arrivals, string])[] = [
    ['all is well', { first: always, second: always }, 'open'],
    ['a large frame vanishes', { first: always, second: 10_000 }, 'stalled'],
    ['the records of the members vanish', { first: 250, second: always }, 'stalled'],
    ['a large frame trickles in', { first: always, second: 10_000, bytes: always }, 'open'],
    ['the peer pauses', { first: 10_000, second: 10_000 }, 'silent'],
    ['the peer pauses just after its start', { first: 500, second: 500 }, 'silent'],
    ['a paused peer has left data on its way', { first: 500, second: 500, bytes: 9000 }, 'silent'],
    ['heartbeats are lost for a second', { first: 10_000, second: always }, 'silent'],
  ];
  for (const [what, arrivals, expected] of rows) assert.is(endOf(arrivals), expected, what);
});

test('a link counts as stalling for a minute after stalls without a large message between', () => {
  // Each event has its second, and is a stall or else the arrival of this many bytes.
  const rows: readonly (readonly [string, readonly (readonly [number, number?])[], boolean])[] = [
    ['one stall', [[990]], false],
    ['two stalls', [[985], [990]], true],
    ['small messages pass in between', [[985], [987, 1000], [990]], true],
    ['a large message passes in between', [[985], [987, 20_000], [990]], false],
    ['a large message passes afterwards', [[985], [990], [995, 20_000]], false],
    ['large writes are rare', [[750], [990]], true],
    ['the stalls are far apart', [[600], [990]], false],
    ['the last stall is long ago', [[925], [930]], false],
  ];
  for (const [what, events, expected] of rows) {
    const counter = new StallCounter();
    for (const [second, bytes] of events) {
      if (bytes === undefined) counter.stalled(1000 * second, 5000);
      else counter.received(bytes);
    }
    assert.is(counter.isStalling(1_000_000), expected, what);
  }
});

test.run();
