/**
 * Frames are cut out of a stream however it is chunked, and bad ones are rejected.
 */

import { Uint8ArrayList } from 'uint8arraylist';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../../src/core/base/rng.ts';
import {
  FrameReader,
  frameKind,
} from '../../../../../../src/core/transport/libp2p/streams/framing.ts';
import { frame as encode, hugeLength, signal } from '../../../../../support/transport/frames.ts';

const test = suite('framing');

type Event = { kind: string; payload: unknown } | { batch: string[] };

const limit = 300_000;

function join(parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(Buffer.concat(parts));
}

function newReader(): { reader: FrameReader; events: Event[] } {
  const events: Event[] = [];
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  const reader = new FrameReader(limit, {
    frames: (frames) => events.push({ batch: frames.map(hex) }),
    signal: ({ $case, value }) => events.push({ kind: $case, payload: value }),
  });
  return { reader, events };
}

/** Only an incomplete frame runs into the time limit. */
const isPartial = (reader: FrameReader): boolean => !reader.tick(10_000);

/** All data payloads and signals in order, batches dissolved. */
function flat(events: readonly Event[]): string[] {
  return events.flatMap((event) =>
    'batch' in event ? event.batch.map((one) => `0:${one}`) : [`${event.kind}:${event.payload}`],
  );
}

test('frames of one chunk are handed over together, and are views of it', () => {
  const chunk = join([1, 2, 3].map((n) => encode(frameKind.data, Uint8Array.of(n, n))));
  const got: Uint8Array[][] = [];
  const reader = new FrameReader(limit, {
    frames: (frames) => got.push([...frames]),
    signal: () => assert.unreachable(),
  });
  assert.is(reader.read(chunk), null);
  assert.is(got.length, 1);
  assert.equal(
    (got[0] as Uint8Array[]).map((frame) => [...frame]),
    [
      [1, 1],
      [2, 2],
      [3, 3],
    ],
  );
  assert.ok((got[0] as Uint8Array[]).every((frame) => frame.buffer === chunk.buffer));
});

test('every way to cut a stream gives the same frames in the same order', () => {
  const rng = new Rng(7);
  const sizes = [0, 1, 3, 0, 4, 5, 250, 0, 65_535, 65_536, 65_537, 0, 200_000, 0, 12];
  const stream = join(
    sizes.map((size, i) => {
      const payload = new Uint8Array(size).map((_, at) => at * 31 + i);
      return i % 4 === 3 ? signal('ping', i) : encode(frameKind.data, payload);
    }),
  );
  const whole = newReader();
  assert.is(whole.reader.read(stream), null);
  assert.is(flat(whole.events).length, sizes.length);
  for (let round = 0; round < 60; round++) {
    const { reader, events } = newReader();
    const largest = [1, 7, 1000, 70_000][round % 4] as number;
    // One byte at a time only over the first part: the large frames would take too long.
    const end = largest === 1 ? 70_000 : stream.length;
    for (let at = 0; at < end;) {
      const next = Math.min(end, at + rng.between(1, largest));
      // A copy, as from a socket; every third time as a list of two.
      const piece = stream.slice(at, next);
      const middle = piece.length >> 1;
      const list = new Uint8ArrayList(piece.subarray(0, middle), piece.subarray(middle));
      assert.is(reader.read(round % 3 === 0 ? list : piece), null);
      at = next;
    }
    if (end < stream.length) assert.is(reader.read(stream.slice(end)), null);
    assert.equal(flat(events), flat(whole.events));
    assert.is(isPartial(reader), false);
  }
});

test('a frame in the making is known as such', () => {
  const { reader } = newReader();
  assert.is(isPartial(reader), false);
  reader.read(Uint8Array.of(0x80));
  assert.is(isPartial(reader), true);
  reader.read(Uint8Array.of(1, ...new Uint8Array(127)));
  assert.is(isPartial(reader), true);
  reader.read(Uint8Array.of(9));
  assert.is(isPartial(reader), false);
});

test('data before a signal is handed over before it', () => {
  const { reader, events } = newReader();
  reader.read(
    join([
      encode(frameKind.data, Uint8Array.of(1)),
      signal('rejected', 'no'),
      encode(frameKind.data, Uint8Array.of(3)),
    ]),
  );
  assert.equal(events, [{ batch: ['01'] }, { kind: 'rejected', payload: 'no' }, { batch: ['03'] }]);
});

test('a length over the limit and an unknown kind are rejected at the header', () => {
  const rows: [number[], RegExp | null][] = [
    // The length includes the byte of the kind.
    [[0xe1, 0xa7, 0x12], null],
    [[0xe2, 0xa7, 0x12], /300002 bytes, the limit is 300001/],
    [[...hugeLength], /too many digits/],
    [[0x81, 0], /needless digits/],
    [[0], /unknown kind/],
    [[1, 2], /kind 2/],
    [[1, 255], /kind 255/],
  ];
  for (const [header, expected] of rows) {
    const { reader, events } = newReader();
    const fault = reader.read(Uint8Array.from(header));
    if (expected === null) assert.is(fault, null);
    else assert.match(fault as string, expected);
    assert.equal(events, []);
  }
});

test('what came before a bad frame is still handed over', () => {
  const { reader, events } = newReader();
  const fault = reader.read(join([encode(frameKind.data, Uint8Array.of(1)), Uint8Array.of(1, 99)]));
  assert.match(fault as string, /kind 99/);
  assert.equal(events, [{ batch: ['01'] }]);
});

test('a lying length costs no more memory than twice what was sent', () => {
  const { reader } = newReader();
  reader.read(Uint8Array.of(0xe1, 0xa7, 0x12));
  const before = process.memoryUsage().arrayBuffers;
  const readers = Array.from({ length: 200 }, () => newReader().reader);
  for (const each of readers) each.read(Uint8Array.of(0xe1, 0xa7, 0x12, 1, 2, 3));
  const grown = process.memoryUsage().arrayBuffers - before;
  assert.ok(grown <= 200 * 64 * 1024 + 1_000_000, `${grown} bytes for 200 liars`);
});

test('an incomplete frame waits for as long as its peer may pause', () => {
  const reader = new FrameReader(100, { frames: () => {}, signal: () => {} });
  reader.read(Uint8Array.of(5, 0));
  assert.equal([reader.tick(29_999, 30_000), reader.tick(1, 30_000)], [true, false]);
});

test.run();
