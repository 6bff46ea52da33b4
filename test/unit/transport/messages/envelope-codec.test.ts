/**
 * The frames of the channel `messages`. A fleet upgrades one by one, so its programs must
 * understand those of the last release, and the other way round.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WireError } from '../../../../src/base/encoding/wire-error.ts';
import {
  decodeEnvelope,
  type Envelope,
  encodeEnvelope,
} from '../../../../src/transport/messages/envelope-codec.ts';

const broadcast = (bytes: number): Envelope => ({
  type: 'shared',
  receivers: [{ memberId: 2, stream: 7, position: 1026, wantsAck: true }],
  message: {
    sender: 'one',
    kind: 'broadcast',
    id: 0,
    topic: 'line',
    data: new Uint8Array(bytes).fill(0x61),
  },
});

const head =
  '030100020000000000000007000000020400000000000001030000006f6e65000000000000000000040000006c696e65';

/** Broadcasts as 0.2.0 has sent them. The lengths in the second wrapper have two bytes. */
const samples = [
  { bytes: 2, before: '12401232' },
  { bytes: 200, before: '12870212f801' },
].map(({ bytes, before }) => {
  const plain = head + '61'.repeat(bytes);
  const wrapped = Uint8Array.fromHex(`${before}${plain}220a62726f61646361737473`);
  return { envelope: broadcast(bytes), plain: Uint8Array.fromHex(plain), wrapped };
});

test('a broadcast of 0.2.0 is read, and ours is what that release finds in its wrapper', () => {
  for (const { envelope, plain, wrapped } of samples) {
    assert.equal([decodeEnvelope(wrapped), decodeEnvelope(plain)], [envelope, envelope]);
    assert.equal(encodeEnvelope(envelope), plain);
  }
});

test('a wrapper that is cut, empty or nested deeper is malformed', () => {
  for (const { wrapped } of samples) {
    const cut = Array.from(wrapped.keys(), (length) => wrapped.subarray(0, length));
    const others = ['1200', '12021200', '1206120412021200', '12ffffffffffffffffff01'];
    for (const frame of [...cut, ...others.map((hex) => Uint8Array.fromHex(hex))]) {
      assert.throws(
        () => decodeEnvelope(frame),
        (error: unknown) => error instanceof WireError,
      );
    }
  }
});

test.run();
