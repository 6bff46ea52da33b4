/**
 * When a link moves from one connection to a newer one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../../../src/core/base/log.ts';
// biome-ignore format: on one line, this import would be too long.
import type {
  PeerConnection,
} from '../../../../../../src/core/transport/libp2p/connections/peer-connection.ts';
import { PeerLink } from '../../../../../../src/core/transport/libp2p/connections/peer-link.ts';

class FakeConnection {
  isUp = true;
  isUsable = true;
  isSilent = false;
  hasBulk = false;
  remoteHandshake = { incarnation: 'first' };
  readonly origin = { isDialledHere: true };

  retire(): void {
    this.isUsable = false;
  }
}

/** A link that works, and then gets a connection without its second one. */
function redialled(change: Partial<FakeConnection> = {}) {
  const events = { linkUp: () => {}, linkDown: () => {} };
  const link = new PeerLink('b', { self: 'a', log: silentLog, unkeptMillisMax: 1000, ...events });
  const older = Object.assign(new FakeConnection(), { hasBulk: true }, change);
  const newer = new FakeConnection();
  for (const connection of [older, newer]) {
    link.add(connection as unknown as PeerConnection);
    link.choose();
  }
  return { link, older, newer };
}

test('a connection that works is used until the newer one can carry entries', () => {
  const { link, older, newer } = redialled();
  assert.is(link.current, older);
  assert.equal([older.isUsable, newer.isUsable], [true, true]);
  newer.hasBulk = true;
  link.choose();
  assert.is(link.current, newer);
  assert.equal([older.isUsable, newer.isUsable], [false, true]);
});

test('any other connection is replaced at once', () => {
  const restarted = { remoteHandshake: { incarnation: 'earlier' } };
  for (const change of [{ isSilent: true }, { isUsable: false }, { hasBulk: false }, restarted]) {
    const { link, newer } = redialled(change);
    assert.is(link.current, newer, JSON.stringify(change));
  }
});

test.run();
