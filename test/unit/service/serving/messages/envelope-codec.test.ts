/**
 * The frames of the channel `messages`. A fleet upgrades one by one, so its programs must
 * understand those of the last release, and the other way round.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import { serviceFrameBytesMax } from '../../../../../src/core/base/limits.ts';
import {
  decodeEnvelope,
  type Envelope,
  encodeEnvelope,
  envelopeBytesMax,
} from '../../../../../src/service/serving/messages/envelope-codec.ts';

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

test('a broadcast has the bytes that the last release reads and writes', () => {
  for (const bytes of [2, 200]) {
    const frame = Uint8Array.fromHex(head + '61'.repeat(bytes));
    assert.equal(decodeEnvelope(frame), broadcast(bytes));
    assert.equal(encodeEnvelope(broadcast(bytes)), frame);
  }
});

test('a frame that is cut before its data is malformed', () => {
  const frame = Uint8Array.fromHex(head);
  for (const length of frame.keys()) {
    assert.throws(
      () => decodeEnvelope(frame.subarray(0, length)),
      (error: unknown) => error instanceof WireError,
    );
  }
});

test('the largest frame is the one that the transport carries', () => {
  assert.is(envelopeBytesMax, serviceFrameBytesMax);
});

test.run();
