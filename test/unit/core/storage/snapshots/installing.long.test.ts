/**
 * A snapshot of another server takes the place of a log's beginning: it may come in parts and over
 * restarts, nothing of it counts before all of it is on disk, and a power cut at any step leaves
 * the old log or the new one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Entry, Index } from '../../../../../src/core/raft/types.ts';
import type { OpenedWal } from '../../../../../src/core/storage/log/open-wal.ts';
import type { IncomingSnapshot } from '../../../../../src/core/storage/snapshots/snapshot-store.ts';
import { admitAny } from '../../../../../src/service/state/snapshots/state-codec.ts';
import type { Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { SnapshotFixture } from '../../../../support/storage/snapshot-fixture.ts';
import { commands } from '../../../../support/storage/wal-fixture.ts';
import { Follower, leaderSnapshot, own } from '../incoming-fixture.ts';
import { checkEntries } from '../wal-model.ts';

const snapshot = leaderSnapshot(200);
const newer = leaderSnapshot(230);

/** What can be read of a log, as `first … last of term`. */
function reported({ wal }: Follower, { store, recovered }: OpenedWal): string {
  const parts: string[] = [];
  let [first, last, term] = [0, 0, 0];
  const end = (): void => {
    if (last > 0) parts.push(`${first}…${last} of ${term}`);
  };
  for (const entry of wal.readRecords(store, 4, recovered.lastIndex)) {
    checkEntries([entry], entry.index);
    if (entry.index !== last + 1 || entry.term !== term) {
      end();
      first = entry.index;
    }
    last = entry.index;
    term = entry.term;
  }
  end();
  const { hardState, base } = recovered;
  return `${parts.join(', ')}; base ${base.index}, term ${hardState.term} vote ${hardState.vote}`;
}

const oldLog = '4…80 of 1, 81…100 of 2; base 3, term 5 vote 2';
const newLog = '4…80 of 1, 81…139 of 3, 150…200 of 3; base 200, term 5 vote 2';

function opened(follower: Follower): string {
  const log = follower.open();
  const text = reported(follower, log);
  follower.wal.close(log.store);
  return text;
}

/** Takes all of a snapshot in one go and installs it. */
function takeAll(follower: Follower, given = snapshot): void {
  const incoming = follower.take(given.offer) as IncomingSnapshot;
  const last = given.offer.header.base.index;
  assert.is(follower.receive(incoming, given.bytes, { last }), null);
  assert.is(follower.install(), null);
}

/** Whether there is a good snapshot at entry 200. */
function hasSnapshot(disk: MemoryDisk): boolean {
  let isGood = false;
  new SnapshotFixture(disk).files.load(200, admitAny, (error) => {
    isGood = error === null;
  });
  disk.drain();
  return isGood;
}

function names(disk: MemoryDisk, path: string): readonly string[] {
  let found: readonly string[] = [];
  disk.list(path, (_, all) => {
    found = all;
  });
  disk.drain();
  return found;
}

test('a stop ends the reading of a received snapshot, and nothing is sent again', () => {
  const [follower, stopping] = [Follower.bootstrapped(), new AbortController()];
  const incoming = follower.take(snapshot.offer, stopping.signal) as IncomingSnapshot;
  stopping.abort();
  const outcome = follower.receive(incoming, snapshot.bytes, { last: 200 });
  assert.match(JSON.stringify(outcome), 'ABORT_ERR');
  assert.throws(() => follower.take(snapshot.offer, stopping.signal), /reading was stopped/);
  assert.is(follower.take(snapshot.offer)?.fileOffset, snapshot.bytes.length);
});

test('the verification of a received snapshot reports its progress', () => {
  const follower = Follower.bootstrapped();
  takeAll(follower);
  const bytes = follower.verifiedBytes.at(-1) ?? 0;
  assert.ok(bytes > snapshot.bytes.length / 2 && bytes < snapshot.bytes.length, `${bytes}`);
});

test('a snapshot replaces a log that does not have its last entry; the vote stays', () => {
  const follower = Follower.bootstrapped();
  const { disk } = follower.wal;
  takeAll(follower);
  assert.is(opened(follower), newLog);
  assert.ok(hasSnapshot(disk));
  new SnapshotFixture(disk).files.dropIncoming(200, () => {});
  disk.drain();
  assert.equal(names(disk, 'data/incoming'), [], 'nothing is left of the transfer');
  const log = follower.open();
  assert.equal(follower.wal.read(log.store, 150, 200), [], 'the archive is not replicated');
  assert.equal(log.recovered.termRuns, []);
  const entries = commands(201, 210, 5, 20);
  log.store.append({ truncateFrom: null, hardState: null, entries }, () => {});
  follower.wal.settle();
  follower.wal.close(log.store);
  assert.is(opened(follower), newLog.replace(';', ', 201…210 of 5;'));
});

test('a log that has the last entry of the snapshot keeps what is behind it', () => {
  const follower = Follower.bootstrapped();
  const given = leaderSnapshot(90, { term: 2 });
  const incoming = follower.take(given.offer) as IncomingSnapshot;
  assert.is(follower.receive(incoming, given.bytes, { last: 90 }), null);
  assert.is(follower.install(), null);
  assert.is(opened(follower), oldLog);
});

test('trap 12: a log with another entry there gives way, and its configurations with it', () => {
  const follower = Follower.bootstrapped();
  const log = follower.open();
  const { configuration } = log.recovered.base;
  const change: Entry = { ...(commands(101, 101, 2, 0)[0] as Entry), kind: 'configuration' };
  const entries = [{ ...change, configuration: { ...configuration, reason: 'never committed' } }];
  log.store.append({ truncateFrom: null, hardState: null, entries }, () => {});
  follower.wal.settle();
  follower.wal.close(log.store);
  assert.is(follower.open().recovered.configurations.length, 1);
  takeAll(follower, leaderSnapshot(100));
  const { recovered } = follower.open();
  assert.equal([recovered.base.index, recovered.lastIndex], [100, 100]);
  assert.equal(recovered.configurations, []);
});

test('nothing is installed that is not complete', () => {
  const follower = Follower.bootstrapped();
  assert.is(follower.install()?.code, 'NOT_COMPLETE');
  const incoming = follower.take(snapshot.offer) as IncomingSnapshot;
  follower.receive(incoming, snapshot.bytes, { last: 200, parts: 9 });
  assert.is(follower.install()?.code, 'NOT_COMPLETE');
  assert.is(opened(follower), oldLog);
});

test('it goes on where it was left, and another snapshot needs no entries twice', () => {
  const follower = Follower.bootstrapped();
  const first = follower.take(snapshot.offer) as IncomingSnapshot;
  assert.equal([first.entriesAfter, first.fileOffset], [own.committed, 0]);
  follower.receive(first, snapshot.bytes, { last: 200, parts: 11 });
  // After a restart this server knows of fewer entries that they are committed.
  const second = follower.take({ ...snapshot.offer, committed: 3 }) as IncomingSnapshot;
  assert.is(second.entriesAfter, 200);
  assert.ok(second.fileOffset > 0 && second.fileOffset < snapshot.bytes.length);
  second.close();
  const third = follower.take(newer.offer) as IncomingSnapshot;
  assert.equal([third.entriesAfter, third.fileOffset], [200, 0]);
  assert.is(follower.receive(third, newer.bytes, { last: 230 }), null);
  assert.is(follower.install(), null);
  assert.is(opened(follower), newLog.replaceAll('200', '230'));
});

test('after damage in what was received, all entries behind it are sent again', () => {
  const follower = Follower.bootstrapped();
  const { disk } = follower.wal;
  const before = names(disk, 'data/log');
  const begun = follower.take(snapshot.offer) as IncomingSnapshot;
  follower.receive(begun, snapshot.bytes, { last: 200, parts: 9 });
  begun.close();
  disk.drain();
  const received = names(disk, 'data/log').filter((name) => !before.includes(name));
  assert.ok(received.length > 2, `${received}`);
  const path = `data/log/${received[0]}`;
  const bytes = disk.peek(path).slice();
  bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] as number) ^ 1;
  disk.put(path, bytes);
  const again = follower.take(snapshot.offer) as IncomingSnapshot;
  assert.ok(again.entriesAfter < 150, `${again.entriesAfter}`);
  assert.is(follower.receive(again, snapshot.bytes, { last: 200 }), null);
  assert.is(follower.install(), null);
  assert.is(opened(follower), newLog);
});

test('trap 41: what a full disk took of a snapshot is written again, though it reads well', () => {
  const follower = Follower.bootstrapped();
  const { disk } = follower.wal;
  const begun = follower.take(snapshot.offer) as IncomingSnapshot;
  follower.receive(begun, snapshot.bytes, { last: 200, parts: 9 });
  const full = follower.take(snapshot.offer) as IncomingSnapshot;
  assert.equal([full.entriesAfter, full.fileOffset], [200, 0]);
  disk.spaceBytes = 650;
  const outcome = follower.receive(full, snapshot.bytes, { last: 200 });
  assert.is(outcome !== null && outcome !== 'not complete' && outcome.code, 'ENOSPC');
  disk.spaceBytes = Number.POSITIVE_INFINITY;
  const again = follower.take(snapshot.offer) as IncomingSnapshot;
  assert.ok(again.fileOffset > 0, 'a whole frame is there, for anyone who reads');
  assert.is(follower.receive(again, snapshot.bytes, { last: 200 }), null);
  assert.is(follower.install(), null);
  assert.ok(hasSnapshot(disk.afterCrash(() => 'old')));
});

test('wherever a full disk cuts what is sent, it goes on once there is space', () => {
  // Some of these cuts are in the zeros behind a batch, which is whole without them.
  for (let space = 0; space < 12_000; space += 97) {
    const follower = Follower.bootstrapped();
    const { disk } = follower.wal;
    const full = follower.take(snapshot.offer) as IncomingSnapshot;
    disk.spaceBytes = space;
    const outcome = follower.receive(full, snapshot.bytes, { last: 200 });
    assert.is(outcome !== null && outcome !== 'not complete' && outcome.code, 'ENOSPC');
    disk.spaceBytes = Number.POSITIVE_INFINITY;
    const again = follower.take(snapshot.offer) as IncomingSnapshot;
    assert.is(follower.receive(again, snapshot.bytes, { last: 200 }), null);
    assert.is(follower.install(), null);
    assert.is(opened(follower), newLog);
  }
});

test('bytes that are not those of the offer are seen, and are sent again', () => {
  const follower = Follower.bootstrapped();
  const bytes = snapshot.bytes.slice();
  bytes[900] = (bytes[900] as number) ^ 4;
  for (const wrong of [bytes, leaderSnapshot(199).bytes]) {
    const incoming = follower.take(snapshot.offer) as IncomingSnapshot;
    const outcome = follower.receive(incoming, wrong, { last: 200 });
    assert.is(outcome !== null && outcome !== 'not complete' && outcome.code, 'DAMAGED');
  }
  assert.is((follower.take(snapshot.offer) as IncomingSnapshot).fileOffset, 0);
});

test('one that this server has overtaken is dropped with its entries', () => {
  const follower = Follower.bootstrapped();
  const { disk } = follower.wal;
  const incoming = follower.take(snapshot.offer) as IncomingSnapshot;
  follower.receive(incoming, snapshot.bytes, { last: 200, parts: 11 });
  const files = (): number => {
    const foreign = names(disk, 'data/log').filter((name) => name.startsWith('5'));
    return names(disk, 'data/incoming').length + foreign.length;
  };
  const before = files();
  assert.ok(before > 3);
  const filesAfterDrop = (upTo: Index): number => {
    new SnapshotFixture(disk).files.dropIncoming(upTo, () => {});
    disk.drain();
    return files();
  };
  assert.is(filesAfterDrop(199), before);
  assert.is(filesAfterDrop(200), 0);
  assert.is(opened(follower), oldLog);
});

test('a full disk leaves the log as it was', () => {
  const follower = Follower.bootstrapped();
  const incoming = follower.take(snapshot.offer) as IncomingSnapshot;
  assert.is(follower.receive(incoming, snapshot.bytes, { last: 200 }), null);
  // Without copy on write, the manifest would go into its spare.
  Object.assign(follower.wal.disk, { spaceBytes: 0, isCopying: true });
  assert.is(follower.install()?.code, 'ENOSPC');
  follower.wal.disk.spaceBytes = Number.POSITIVE_INFINITY;
  assert.is(opened(follower), oldLog);
});

const any: readonly Fate[] = ['old', 'new', 'zero'];

/** What a crash left: the log it opens, which must be one of the two, with its snapshot. */
function validate(disk: MemoryDisk): string {
  const text = opened(new Follower(disk.clone()));
  const isNew = text === newLog;
  assert.ok(isNew || text === oldLog, text);
  if (isNew) assert.ok(hasSnapshot(disk.clone()));
  return isNew ? 'new' : 'old';
}

test('a power cut at every step leaves the old log or the new one, and it can be ended', () => {
  const outcomes = new Map<string, number>();
  const last: Index = 200;
  for (let crashAt = 1; ; crashAt++) {
    const follower = Follower.bootstrapped();
    const { disk } = follower.wal;
    disk.crashAt = disk.operations + crashAt;
    const incoming = follower.take(snapshot.offer);
    if (incoming !== null) follower.receive(incoming, snapshot.bytes, { last });
    if (!disk.isCrashed) follower.install();
    if (!disk.isCrashed) follower.wal.openError();
    if (!disk.isCrashed) break;
    const rng = new Rng(crashAt);
    for (const fate of [() => 'old', () => 'new', () => any[rng.below(3)]]) {
      const left = disk.afterCrash(fate as (what: string) => Fate);
      const outcome = validate(left);
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
      const next = new Follower(left);
      takeAll(next);
      assert.is(opened(next), newLog, `crash at ${crashAt} (${disk.trace.at(-1)})`);
    }
  }
  const [before = 0, after = 0] = ['old', 'new'].map((which) => outcomes.get(which));
  assert.ok(before > 100 && after > 20, `${before} times the old log, ${after} times the new`);
});

test('crash after crash, while it is sent, installed and opened', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const rng = new Rng(seed);
    const fate = (): Fate => any[rng.below(3)] as Fate;
    let follower = Follower.bootstrapped();
    for (let isDone = false; !isDone;) {
      const { disk } = follower.wal;
      disk.crashAt = disk.operations + 1 + rng.below(60);
      const incoming = follower.take(snapshot.offer);
      if (incoming !== null) follower.receive(incoming, snapshot.bytes, { last: 200 });
      if (!disk.isCrashed) follower.install();
      isDone = !disk.isCrashed && follower.wal.openError() === null && !disk.isCrashed;
      if (!isDone) follower = new Follower(disk.afterCrash(fate));
      else follower = new Follower(disk.clone());
    }
    assert.is(opened(follower), newLog, `seed ${seed}`);
  }
});

test.run();
