/**
 * Long values are passed, and the bytes stay those of a writer that copies.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { PartsWriter, partsOf, wholeOf } from '../../../../../src/core/base/encoding/byte-parts.ts';
import { ByteWriter } from '../../../../../src/core/base/encoding/byte-writer.ts';

const [short, long] = [100, 100_000].map((length) =>
  Uint8Array.from({ length }, (_, at) => at % 251),
) as [Uint8Array, Uint8Array];

for (const [what, values, parts] of [
  ['short values are one array', [short, short], 1],
  ['a long value alone is itself', [long], 1],
  ['a long value divides the short ones', [short, long, short], 3],
  ['long values need nothing between them', [short, long, long], 3],
] as const) {
  test(what, () => {
    const [passing, copying] = [new PartsWriter(), new ByteWriter()];
    for (const writer of [passing, copying]) for (const value of values) writer.raw(value);
    assert.is(passing.totalLength, copying.length);
    const payload = passing.take();
    assert.ok(Buffer.from(wholeOf(payload)).equals(copying.finish()));
    assert.is(partsOf(payload).length, parts);
    assert.is(partsOf(payload).includes(long), values.includes(long));
    assert.is(passing.totalLength, 0);
  });
}

test('a message that is discarded leaves no part in the next', () => {
  const writer = new PartsWriter();
  for (const value of [short, long, short]) writer.raw(value);
  writer.discard();
  writer.u8(7);
  assert.equal([...wholeOf(writer.take())], [7]);
});

test('the fields after a long value do not have it copied again', () => {
  const writer = new ByteWriter();
  writer.raw(long);
  const { buffer } = writer.unfinished();
  writer.raw(short);
  assert.is(writer.finish().buffer, buffer);
});

test.run();
