/**
 * When a log lets go of its beginning, and how far: never what the older snapshot needs, nor what
 * followers lack that were heard lately, nor what this disk would miss after a crash.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CoreStatus } from '../../../../../src/core/raft/core.ts';
import type { Index } from '../../../../../src/core/raft/types.ts';
import { Compactor } from '../../../../../src/core/replica/compaction/compactor.ts';
import type { IndexRange } from '../../../../../src/core/storage/log/log-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, base } from '../../../../support/state/fixtures.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

type Follower = { state?: string; match: Index; ticksSinceContact?: number };

/** A server whose log has a file for every hundred entries, a kilobyte each. */
class Server {
  readonly bench = new Bench();
  readonly clock = new FakeClock();
  stateBytes = 0;
  persisted = 10_000;
  followers: Follower[] = [];
  ticksLeading = 1_000_000;
  sendingAfter = Number.POSITIVE_INFINITY;
  isHeld = false;
  hasSpace = true;
  mustCompact = false;
  freeBytes = 1e12;
  fileBytes = 1000;
  /** Up to where files are closed, and what was given to the log. */
  closed = 0;
  readonly taken: Index[] = [];
  readonly compacted: { base: Index; held: number[] }[] = [];
  readonly compactor: Compactor;
  #done: ((freedBytes: number) => void) | null = null;

  constructor(laggardBytesMax: number, keptEntries = 0, keptMillis = 0) {
    const { bench, clock } = this;
    const kept = { keptEntries, keptMillis, keptBytes: plenty };
    const options = { laggardBytesMax, tickMillis: 10, ...kept };
    this.compactor = new Compactor(options, base, {
      machine: bench.machine,
      core: { status: () => this.#status() },
      store: {
        rangesUpTo: (index) => this.#files(index),
        bytesAfter: (index) => (100 - Math.floor(index / 100)) * this.fileBytes,
        compact: (to, holdsRecords, done) => {
          const held = this.#files(to.index).filter(holdsRecords);
          this.compacted.push({ base: to.index, held: held.map(({ first }) => first) });
          this.#done = done;
        },
      },
      stateBytes: () => this.stateBytes,
      clock,
      log: new EventLog(),
      taken: ({ index }) => this.taken.push(index),
      keepAfter: () => this.sendingAfter,
      isHeld: () => this.isHeld,
      mustCompact: () => this.mustCompact,
      hasSpace: () => this.hasSpace,
      diskSpace: () => ({ totalBytes: 1e12, freeBytes: this.freeBytes }),
    });
  }

  #status(): CoreStatus {
    const progress = new Map(
      this.followers.map((each, i) => [i, { state: 'replicate', ticksSinceContact: 0, ...each }]),
    );
    const { persisted, ticksLeading } = this;
    return { persisted, ticksLeading, progress } as unknown as CoreStatus;
  }

  #files(index: Index): IndexRange[] {
    const files: IndexRange[] = [];
    for (let first = 1; first + 99 <= index; first += 100) files.push({ first, last: first + 99 });
    return files;
  }

  /** The store has a checkpoint at this entry. */
  cover(index: Index): void {
    while (this.bench.machine.appliedIndex < index) this.bench.put('k', 'v');
    this.compactor.checkpointed({ ...base, index, term: 1 });
    this.tick();
  }

  tick(): void {
    this.clock.settle();
    this.compactor.ticked();
    this.clock.settle();
    this.compactor.ticked();
  }

  /** The log is done with what it was given. */
  end(): void {
    const done = this.#done;
    this.#done = null;
    done?.(1);
  }
}

const plenty = 1_000_000;

test('a log stands where the checkpoint is, once there is one', () => {
  const server = new Server(plenty);
  server.tick();
  assert.equal(server.compacted, []);
  server.cover(350);
  assert.equal(server.taken, [350]);
  assert.equal(server.compacted, [{ base: 350, held: [] }]);
  server.cover(480);
  assert.is(server.compacted.length, 1, 'one at a time');
  server.end();
  server.tick();
  assert.equal(server.taken, [350, 480]);
});

test('entries that may not be shipped yet stay, but not on a full disk or beyond the limit', () => {
  const server = new Server(plenty, 0, 300_000);
  server.cover(350);
  server.clock.pass(200_000);
  server.cover(480);
  assert.equal(server.taken, []);
  server.clock.pass(100_000);
  server.tick();
  assert.equal(server.taken, [350]);
  server.end();
  server.hasSpace = false;
  server.cover(600);
  assert.equal(server.taken, [350, 600]);
  const small = new Server(1000, 0, 300_000);
  small.cover(350);
  assert.equal(small.taken, [350]);
});

test('files with records that are kept are held, and asked for again after a while', () => {
  const server = new Server(plenty);
  const { bench } = server;
  while (bench.machine.appliedIndex < 150) bench.put('k', 'v');
  bench.append('s', 1);
  while (bench.machine.appliedIndex < 500) bench.put('k', 'v');
  server.cover(400);
  assert.equal(server.compacted, [{ base: 400, held: [101] }]);
  server.end();
  const change = { kind: 'trim', beforeSeq: 2 } as const;
  bench.apply({ op: 'changeStream', tag: null, stream: 's', change });
  server.tick();
  assert.is(server.compacted.length, 1);
  server.clock.pass(60_000);
  server.tick();
  assert.equal(server.compacted[1], { base: 400, held: [] });
  assert.equal(server.taken, [400], 'the core is notified of news alone');
});

test('while the disk is full trimmed records are looked for every two seconds', () => {
  const server = new Server(plenty);
  const { bench } = server;
  while (bench.machine.appliedIndex < 500) bench.append('s', 1);
  server.cover(400);
  server.end();
  const change = { kind: 'trim', beforeSeq: 1000 } as const;
  bench.apply({ op: 'changeStream', tag: null, stream: 's', change });
  server.clock.pass(2000);
  server.tick();
  assert.is(server.compacted.length, 1);
  server.hasSpace = false;
  server.tick();
  assert.equal(server.compacted[1], { base: 400, held: [] });
});

test('no file goes by what a machine knows that is ahead of its disk', () => {
  const server = new Server(plenty);
  const { bench } = server;
  while (bench.machine.appliedIndex < 500) bench.put('k', 'v');
  server.persisted = 499;
  server.cover(400);
  assert.equal([server.compacted, server.taken], [[], []]);
  server.persisted = 500;
  bench.put('k', 'v');
  server.tick();
  assert.is(server.compacted.length, 1, 'what was applied since the question does not matter');
});

const rows: readonly (readonly [string, Follower[], number, number])[] = [
  ['a follower that is behind', [{ match: 340 }, { match: 900 }], plenty, 300],
  ['one that was heard four minutes ago', [{ match: 340, ticksSinceContact: 24_000 }], plenty, 300],
  ['one that is gone', [{ match: 340, ticksSinceContact: 36_000 }], plenty, 600],
  [
    'one that was never heard',
    [{ match: 0, ticksSinceContact: Number.POSITIVE_INFINITY }],
    plenty,
    600,
  ],
  ['one that gets a snapshot instead', [{ match: 0, state: 'snapshot' }], plenty, 600],
  ['one that is too far behind', [{ match: 0 }], 96_000, 400],
  ['one, with no bytes for it', [{ match: 0 }], 0, 600],
];

for (const [what, followers, laggardBytesMax, expected] of rows) {
  test(`the log is kept for ${what}: it is at ${expected}`, () => {
    const server = new Server(laggardBytesMax);
    server.followers = [{ match: 1 }];
    server.ticksLeading = 1;
    server.cover(300);
    server.end();
    server.followers = followers;
    server.ticksLeading = 1_000_000;
    for (const index of [400, 500, 600]) server.cover(index);
    server.end();
    server.clock.pass(60_000);
    server.tick();
    assert.is(server.compacted.at(-1)?.base ?? base.index, expected);
  });
}

test('a leader without space keeps the log for a follower only for ten seconds', () => {
  const server = new Server(plenty);
  server.followers = [{ match: 0 }];
  server.hasSpace = false;
  server.cover(300);
  server.clock.pass(8000);
  server.tick();
  assert.equal(server.taken, []);
  server.clock.pass(2000);
  server.tick();
  assert.equal(server.taken, [300]);
});

test('a log that must be compacted loses only its first file', () => {
  const server = new Server(plenty, 1_000_000);
  for (const index of [50, 150, 250]) server.cover(index);
  assert.equal(server.taken, []);
  server.mustCompact = true;
  server.clock.pass(2000);
  server.tick();
  assert.equal(server.taken, [150]);
});

test('a large snapshot frees space for as much of the log', () => {
  const server = new Server(0);
  server.followers = [{ match: 0 }];
  server.stateBytes = 97_000;
  server.cover(300);
  server.end();
  server.cover(400);
  assert.equal(server.taken, [300]);
});

test('a new leader does not know yet who was heard: it keeps the log for all', () => {
  const server = new Server(plenty);
  server.followers = [{ match: 0, ticksSinceContact: Number.POSITIVE_INFINITY }];
  server.ticksLeading = 100;
  server.cover(300);
  assert.equal(server.taken, []);
});

test('trap 44: the log stays from where a snapshot ends that is on its way', () => {
  const server = new Server(0);
  server.sendingAfter = 450;
  for (const index of [400, 500]) {
    server.cover(index);
    server.end();
  }
  assert.equal(server.taken, [400]);
  server.sendingAfter = Number.POSITIVE_INFINITY;
  server.clock.pass(60_000);
  server.tick();
  assert.equal(server.taken, [400, 500]);
});

test('but a snapshot on its way does not let the log fill the disk', () => {
  const server = new Server(0);
  Object.assign(server, { sendingAfter: 350, fileBytes: 1e6, freeBytes: 50e6 });
  server.cover(400);
  assert.equal(server.taken, []);
  server.freeBytes = 40e6;
  server.cover(500);
  assert.equal(server.taken, [500]);
});

test('while someone reads the log it lets go of nothing, and makes up for it later', () => {
  const server = new Server(plenty);
  server.isHeld = true;
  server.cover(350);
  server.clock.pass(60_000);
  server.tick();
  assert.equal(server.compacted, []);
  server.isHeld = false;
  server.tick();
  assert.equal(server.taken, [350]);
});

test('a server that stops lets go of nothing more', () => {
  const server = new Server(plenty);
  server.compactor.stop();
  server.cover(400);
  assert.equal(server.compacted, []);
});

test('every server keeps entries before its checkpoint, unless its disk is full', () => {
  const server = new Server(plenty, 200);
  for (const index of [300, 400, 500]) {
    server.cover(index);
    server.end();
  }
  assert.equal(server.taken, [300]);
  server.hasSpace = false;
  server.clock.pass(2000);
  server.tick();
  assert.equal(server.taken, [300, 500]);
});

test('a backup that begins while records are counted delays the compaction', () => {
  const server = new Server(plenty);
  for (let n = 0; n < 1200; n++) server.bench.append(`s${n}`, 1);
  server.compactor.checkpointed({ ...base, index: 1200, term: 1 });
  server.compactor.ticked();
  server.isHeld = true;
  server.tick();
  assert.equal(server.taken, []);
  server.isHeld = false;
  server.tick();
  assert.equal(server.taken, [1200]);
});

test.run();
