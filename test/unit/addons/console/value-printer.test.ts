/**
 * The server prints the values of entities, which any program may have written.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ValuePrinter } from '../../../../src/addons/console/backend/value-printer.ts';

test('a value that is too large or endless is named, and the next one is still printed', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  let doubled: unknown = 1;
  for (let level = 0; level < 60; level++) doubled = [doubled, doubled];
  const printer = new ValuePrinter();
  for (const value of [cycle, doubled, 'x'.repeat(2 ** 20), new Uint8Array(2 ** 20)]) {
    assert.match(printer.print(value), 'too large');
  }
  assert.is(
    printer.print({ total: 52, at: new Date(0) }),
    '{ total: 52, at: 1970-01-01T00:00:00.000Z }',
  );
});

test.run();
