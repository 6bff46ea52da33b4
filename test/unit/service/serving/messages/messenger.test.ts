/**
 * Which frames a messenger gives to the transport for a broadcast, and what a full queue means.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { decodeEnvelope } from '../../../../../src/service/serving/messages/envelope-codec.ts';
import {
  Messenger,
  type MessengerDeps,
} from '../../../../../src/service/serving/messages/messenger.ts';
import type { Miss } from '../../../../../src/service/serving/messages/outbox.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const names = ['a', 'b', 'c'];

/** The messenger of `a`, which has links to the others. The queues to those in `full` reject. */
function startSender() {
  const full = new Set<string>();
  const sent: { readonly peer: string; readonly frame: Uint8Array }[] = [];
  const value = names.map((peerId) => ({ peerId, health: 'alive', startedAt: 1 }));
  const send = (peer: string, _: string, frames: readonly Uint8Array[]): boolean => {
    if (!full.has(peer)) sent.push(...frames.map((frame) => ({ peer, frame })));
    return !full.has(peer);
  };
  const messenger = new Messenger(
    1e6,
    {
      clock: new FakeClock(),
      rng: new Rng(1),
      transport: { self: 'a', isLinked: () => true, send },
      peers: {
        self: { name: 'a', memberId: 1 },
        want: () => {},
        peerHandshake: (peer: string) => ({ memberId: names.indexOf(peer) + 1 }),
      },
      gossip: { members: value },
      roster: { members: { ok: true, value }, onChanged: () => {} },
    } as unknown as MessengerDeps,
    { deliver: () => {}, lost: () => {}, isHeld: () => false },
  );
  const misses: Miss[] = [];
  const broadcast = (): void => {
    const message = {
      sender: 'a',
      kind: 'broadcast',
      id: 0,
      topic: 't',
      data: new Uint8Array(),
    } as const;
    messenger.send(['b', 'c'], { message, done: (missed) => void misses.push(...missed) });
  };
  return { full, sent, misses, broadcast };
}

/** The position of a broadcast in the stream to a member. */
function positionOf(frame: Uint8Array, memberId: number): number | undefined {
  const envelope = decodeEnvelope(frame);
  if (envelope.type !== 'shared') return undefined;
  return envelope.receivers.find((receiver) => receiver.memberId === memberId)?.position;
}

test('a broadcast reaches each receiver once, in its place', () => {
  const { sent, misses, broadcast } = startSender();
  broadcast();
  broadcast();
  const places = sent.map(({ peer, frame }) => [peer, positionOf(frame, names.indexOf(peer) + 1)]);
  assert.equal([places.sort().join(' '), misses], ['b,0 b,1024 c,0 c,1024', []]);
});

test('a receiver whose queue is full misses a broadcast, and finds a hole in its stream', () => {
  const { full, sent, misses, broadcast } = startSender();
  full.add('c');
  broadcast();
  full.clear();
  broadcast();
  assert.equal(misses, [{ peer: 'c', reason: 'unreachable' }]);
  const toC = sent.filter(({ peer }) => peer === 'c').map(({ frame }) => positionOf(frame, 3));
  assert.equal(toC, [1]);
});

test.run();
