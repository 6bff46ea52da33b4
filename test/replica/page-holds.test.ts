/**
 * A list that is read in pages keeps its revision through a compaction, for a limited time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RangeOp } from '../../src/machine/commands/key-commands.js';
import type { Member } from '../../src/replica/member.js';
import { LocalReads } from '../../src/replica/reads/local-reads.js';
import { PageHolds } from '../../src/replica/reads/page-holds.js';
import { Bench } from '../machine/fixtures.js';
import { range } from '../machine/key-ops.js';
import { HandClock } from './hand-clock.js';

/** A server on which a list of `a`, `b` and `c` has begun. Then its revision was compacted. */
class Stage {
  readonly #bench = new Bench();
  readonly #clock = new HandClock();
  readonly #holds = new PageHolds(this.#bench.machine.keyChanges, this.#clock);
  readonly #reads: LocalReads;

  constructor(lists = 1) {
    const bench = this.#bench;
    const member = { machine: bench.machine, pageHolds: this.#holds } as unknown as Member;
    const serving = () => ({ ok: true, value: member }) as const;
    this.#reads = new LocalReads({ clock: this.#clock, serving });
    for (const key of ['a', 'b', 'c']) bench.put(key, `old ${key}`);
    for (let i = 0; i < lists; i++) this.read('a', { revision: 0, page: 'first' });
    for (const key of ['a', 'b', 'c']) bench.put(key, 'new');
    bench.apply({ op: 'compactKeys', tag: null, revision: bench.machine.revision });
  }

  /** Sweeps, and reads a page of one key. @returns its value, or the code of the error */
  read(from: string, how: Partial<RangeOp> = { page: 'next' }): string {
    while (this.#bench.machine.sweep());
    let found = '';
    const op = range(`${from}..`, { revision: 4, limit: 1, ...how });
    this.#reads.readKeys(op, 'stale', (outcome) => {
      if (!outcome.ok) found = outcome.error.code;
      else if (outcome.value.result.kind === 'range') {
        found = new TextDecoder().decode(outcome.value.result.keys[0]?.value);
      }
    });
    return found;
  }

  pass(millis: number): void {
    this.#clock.pass(millis);
    this.#holds.ticked();
  }
}

test('a list outlasts a compaction, and its hold ends with its last page', () => {
  const stage = new Stage();
  assert.equal(
    ['b', 'c', 'c'].map((from) => stage.read(from)),
    ['old b', 'old c', 'COMPACTED'],
  );
});

test('other reads of a held revision are refused once it is compacted', () => {
  const stage = new Stage();
  assert.is(stage.read('a', { page: 'first' }), 'COMPACTED');
  assert.is(stage.read('a', {}), 'COMPACTED', "as etcd's ranges");
});

test("a hold does not end with another list, or with a page of the server's own", () => {
  const stage = new Stage(2);
  const local = { keysMax: 1, bytesMax: 1000, changes: 0, isHeld: true };
  assert.equal([stage.read('c'), stage.read('c', { page: 'next', local })], ['old c', 'old c']);
  assert.equal([stage.read('c'), stage.read('c')], ['old c', 'COMPACTED']);
});

test('a hold ends after a pause of 30 seconds', () => {
  const stage = new Stage();
  stage.pass(29_999);
  assert.is(stage.read('b'), 'old b');
  stage.pass(30_000);
  assert.is(stage.read('b'), 'COMPACTED');
});

test('a hold ends after five minutes, though it is used', () => {
  const stage = new Stage();
  for (let seconds = 20; seconds <= 300; seconds += 20) {
    stage.pass(20_000);
    assert.is(stage.read('b'), seconds < 300 ? 'old b' : 'COMPACTED', `after ${seconds} s`);
  }
});

test.run();
