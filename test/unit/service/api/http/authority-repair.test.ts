/**
 * The repair of `:authority` changes only invalid values, wherever the reads end, and survives any
 * bytes. test/integration/etcd/old-clients.long.test.ts has the real clients.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { AuthorityRepair } from '../../../../../src/service/api/http/authority-repair.ts';
import {
  frame,
  frameFlag,
  frameType,
  headerBlock,
  preface,
} from '../../../../support/api/http2-frames.ts';

const plain = (text: string): number[] => [text.length, ...Buffer.from(text)];
const huffman = (hex: string): number[] => [0x80 + hex.length / 2, ...Buffer.from(hex, 'hex')];
const replaced = (bytes: number): number[] => plain('x'.repeat(bytes));

/** `https://www.example.com` and `www.example.com` (RFC 7541, C.6.1 and C.4.1), and `a#`. */
const url = huffman('9d29ad171863c78f0b97c8e9ae82ae43d3');
const host = huffman('f1e3c2e5f23a6ba0ab90f4ff');
const hash = huffman('1ffd7f');

/** A new size of the table, an indexed field, a path, and a field with a new name. */
const others = [
  0x3f,
  0xe1,
  0x1f,
  0x83,
  0x44,
  ...plain('/a'),
  ...headerBlock(['b', '/'.repeat(200)]),
];

const headers = (payload: number[], flags = 0) => frame(frameType.headers, flags, 1, payload);

/** A frame with a value in it, the value that is sent, and what must arrive if that differs. */
const rows: readonly (readonly [(value: number[]) => Uint8Array, number[], number[]?])[] = [
  [(value) => headers([0x41, ...value]), plain('http://a:1'), replaced(10)],
  [(value) => headers([0x01, ...value]), plain('#initially=[a:1]'), replaced(16)],
  [(value) => headers([0x11, ...value]), url, replaced(17)],
  [(value) => headers([...others, 0x41, ...value, ...others]), hash, replaced(3)],
  [(value) => headers([1, 0, 0, 0, 0, 9, 0x41, ...value, 0], 0x28), url, replaced(17)],
  [(value) => headers([0x41, ...value]), plain('[::1]:2379')],
  [(value) => headers([0x41, ...value]), host],
  [(value) => headers([0x44, ...value]), url],
  [(value) => headers([0x41, ...value]), url.slice(0, -1)],
  [(value) => headers([value.length + 1, 0x41, ...value], frameFlag.padded), url],
  [(value) => frame(frameType.data, 0, 1, headers([0x41, ...value])), url],
];

const connection = (frames: Uint8Array[]) => Buffer.concat([Buffer.from(preface), ...frames]);
const sent = connection(rows.map(([frameOf, value]) => frameOf(value)));

/** What is passed on if the bytes come in reads of these lengths. */
function repaired(bytes: Buffer, nextLength: () => number): Buffer {
  const [repair, parts] = [new AuthorityRepair(), [] as Buffer[]];
  for (let at = 0; at < bytes.length;) {
    const end = at + nextLength();
    parts.push(repair.take(Buffer.from(bytes.subarray(at, end))));
    at = end;
  }
  return Buffer.concat(parts);
}

test('only an authority with / or # is overwritten, with reads of any length', () => {
  const wanted = connection(rows.map(([frameOf, value, result]) => frameOf(result ?? value)));
  for (let length = 1; length <= sent.length; length++) {
    assert.is(repaired(sent, () => length).toString('hex'), wanted.toString('hex'), `${length}`);
  }
});

test('a frame that is too long is not held back', () => {
  const start = connection([headers(Array(16_385).fill(0)).subarray(0, 20)]);
  assert.is(new AuthorityRepair().take(start).length, start.length);
});

test('random fields are passed on completely, and the frame after them is repaired', () => {
  const rng = new Rng(1);
  const likely = [0x00, 0x01, 0x41, 0x7f, 0x80, 0x83, 0xff, 0x2f];
  const byte = (): number => likely[rng.below(2 * likely.length)] ?? rng.below(256);
  for (let round = 0; round < 5000; round++) {
    const payload = Array.from({ length: rng.below(40) }, byte);
    // An integer of so many bytes is too large for a number.
    if (round % 10 === 0) payload.splice(rng.below(4), 0, ...Array(200).fill(byte() | 0x80));
    const bytes = connection([headers(payload, rng.below(256)), headers([0x41, ...url])]);
    const result = repaired(bytes, () => 1 + rng.below(60));
    assert.is(result.length, bytes.length, `round ${round}`);
    assert.equal([...result.subarray(-url.length)], replaced(17), `round ${round}`);
  }
});

test.run();
