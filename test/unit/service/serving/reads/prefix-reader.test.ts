/**
 * A follow of a prefix that continues at a server which is behind its position.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PrefixSource } from '../../../../../src/service/serving/reads/prefix-reader.ts';
import { StreamChanges } from '../../../../../src/service/serving/reads/stream-changes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, base, text } from '../../../../support/state/fixtures.ts';

/** The position of the follow is the record of the fourth entry. */
const entries: readonly ((bench: Bench) => unknown)[] = [
  (bench) => bench.append('p/a', 3),
  (bench) => bench.append('p/b', 2),
  (bench) => bench.apply({ op: 'deleteStream', tag: null, stream: 'p/a' }),
  (bench) => bench.append('p/a', 1),
  (bench) => bench.append('p/b', 1),
  (bench) => bench.append('p/a', 1),
];
const position = { index: base.index + 4, stream: 'p/a', seq: 1, beganAt: base.index };

const records: PrefixSource['records'] = {
  readPositions: (positions, answer) => {
    const rest = { term: 1, timeMillis: 1, data: text('r') };
    answer({ ok: true, value: positions.map(({ seq, index }) => ({ seq, index, ...rest })) });
  },
};

/** What the follow gets from a server that has applied so many entries at first. */
function followed(applied: number): readonly string[] {
  const bench = new Bench();
  const value = { machine: bench.machine, records };
  const changes = new StreamChanges({
    clock: new FakeClock(),
    serving: () => ({ ok: true, value }),
  });
  changes.renewed(bench.machine);
  for (const apply of entries.slice(0, applied)) apply(bench);
  const got: string[] = [];
  const read = (): void =>
    cursor.read(100, (outcome) => {
      if (outcome.ok) got.push(...outcome.value.records.map((one) => `${one.stream} ${one.seq}`));
      else got.push(outcome.error.code);
    });
  const cursor = changes.readPrefix('p/', position, read);
  read();
  for (const apply of entries.slice(applied)) {
    apply(bench);
    changes.applied();
  }
  return got;
}

test('no record is repeated by a server that still has a deleted stream', () => {
  for (let applied = 0; applied <= entries.length; applied++) {
    assert.equal(followed(applied), ['p/b 3', 'p/a 2'], `after ${applied} entries`);
  }
});

test.run();
