/**
 * Who is told that he was removed, and when: his own log may never report it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../src/base/rng.js';
import { Refs } from '../../src/replica/consensus/driver.js';
import { Control, type ControlDeps } from '../../src/replica/control.js';
import type { Member } from '../../src/replica/member.js';
import { decodeControl, encodeControl } from '../../src/wire/peer/control-codec.js';
import type { ControlMessage, PeerAddresses } from '../../src/wire/peer/peer-messages.js';
import { HandClock } from './hand-clock.js';

const book = [{ peerId: 'q1', addresses: ['10.0.0.1:5', '127.0.0.1:5'] }];

const tombstone = { id: 7, peerId: 'q7', name: 's7', removedAtIndex: 9, mayRejoin: false };

/** A member whose machine knows one removed member, and a peer that sends its handshake as
 * `memberId`. */
function stage(peer: string, memberId: number | null, isOnThisHost = true) {
  const reported: ControlMessage[] = [];
  const learned: PeerAddresses[] = [];
  const peerHandshake = { memberId, clusterId: 'c1' };
  const deps = {
    clock: new HandClock(),
    transport: {
      send: (_to: string, _channel: string, [frame]: readonly Uint8Array[]) => {
        reported.push(decodeControl(frame as Uint8Array));
        return true;
      },
    },
    peers: {
      peerHandshake: () => peerHandshake,
      addressesOfMembers: () => book,
      isOnThisHost: () => isOnThisHost,
      learn: (peers: readonly PeerAddresses[]) => learned.push(...peers),
    },
    refs: new Refs(new Rng(1)),
    member: () => ({ machine: { members: { tombstones: [tombstone] } } }) as unknown as Member,
  };
  const control = new Control(deps as unknown as ControlDeps);
  return { control, reported, learned, peerHandshake, peer };
}

const removed = { type: 'removed', memberId: 7, index: 9, mayRejoin: false };

test('a removed member is notified when its link comes up, others get addresses', () => {
  const gone = stage('q7', 7);
  gone.control.linkUp(gone.peer);
  assert.equal(gone.reported, [removed]);
  const member = stage('q8', 8);
  member.control.linkUp(member.peer);
  assert.equal(member.reported, [{ type: 'peers', peers: book }]);
});

test('loopback addresses are told to servers of this machine, and believed of them', () => {
  for (const isOnThisHost of [true, false]) {
    const { control, reported, learned, peer } = stage('q8', 8, isOnThisHost);
    control.linkUp(peer);
    control.frame(peer, encodeControl({ type: 'peers', peers: book }));
    const addresses = isOnThisHost ? ['10.0.0.1:5', '127.0.0.1:5'] : ['10.0.0.1:5'];
    assert.equal(reported, [{ type: 'peers', peers: [{ peerId: 'q1', addresses }] }]);
    assert.equal(learned, [{ peerId: 'q1', addresses }]);
  }
});

test('one that was removed before it learned of its admission is told when it reconnects', () => {
  const { control, reported, peerHandshake, peer } = stage('q7', null);
  control.linkUp(peer);
  control.configured(9);
  // It was in no cluster when that came, and took it for another's.
  reported.length = 0;
  peerHandshake.memberId = 7;
  control.handshakeRepeated(peer);
  assert.equal(reported, [removed]);
});

test('nobody is told for handshake with an id that was another key\u2019s', () => {
  const { control, reported, peer } = stage('q9', 7);
  control.handshakeRepeated(peer);
  assert.equal(reported, []);
});

test.run();
