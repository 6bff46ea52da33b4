/**
 * Backups that clients take, frame by frame: all that the snapshot knows arrives, whatever is asked
 * twice; the log lets go of nothing meanwhile, and of all when the client is gone.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import { Backups, type BackupsDeps } from '../../../../../src/core/replica/snapshots/backups.ts';
import { decodeTransfer } from '../../../../../src/core/transport/messages/transfer-codec.ts';
import {
  isLastPart,
  positionAfter,
  type TransferPosition,
} from '../../../../../src/core/transport/messages/transfer-position.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Source } from '../../../../support/replica/transfer-world.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

const last = 100;
const beginning: TransferPosition = { entriesAfter: 0, fileOffset: 0 };

/** A server that makes backups of a log in memory. */
class Stage {
  readonly clock = new FakeClock();
  readonly source = new Source(last, 'state');
  readonly backups: Backups;
  logBytes = 64e6;

  constructor() {
    const { clock, source } = this;
    const deps: BackupsDeps = {
      ...source.sources(clock),
      log: new CollectedLog(),
      logBytesAfter: () => this.logBytes,
    };
    this.backups = new Backups(deps);
  }

  /** What a question is answered by now; null: by nothing yet. */
  ask(backup: number, after: TransferPosition | null): Outcome<Uint8Array> | null {
    let reported: Outcome<Uint8Array> | null = null;
    this.backups.ask({ backup, after }, (outcome) => {
      reported = outcome;
    });
    this.clock.settle();
    return reported;
  }

  pass(millis: number): void {
    for (let i = 0; i < millis; i += 10) {
      this.clock.pass(10);
      this.backups.ticked();
      this.clock.settle();
    }
  }
}

function code(outcome: Outcome<unknown> | null): string {
  if (outcome === null) return 'nothing';
  return outcome.ok ? 'ok' : outcome.error.code;
}

test('entries with records arrive, then the file, and each frame may be asked for twice', () => {
  const stage = new Stage();
  const { source } = stage;
  assert.is(code(stage.ask(7, null)), 'ok');
  assert.ok(stage.backups.isHolding);
  // Trimmed after the snapshot, which still has them.
  source.recorded.clear();
  const entries: number[] = [];
  let bytes = 0;
  let place: TransferPosition = beginning;
  for (let isEnded = false; !isEnded;) {
    const once = stage.ask(7, place);
    const again = stage.ask(7, place);
    assert.equal(once, again);
    if (once?.ok !== true) throw new Error(code(once));
    const part = decodeTransfer(once.value);
    if (part.type !== 'entries' && part.type !== 'piece') throw new Error(part.type);
    if (part.type === 'entries') entries.push(...part.entries.map(({ index }) => index));
    else bytes += part.bytes.length;
    const next = positionAfter(part, place, last);
    assert.ok(next !== null);
    place = next as TransferPosition;
    isEnded = isLastPart(part);
  }
  assert.is(entries.length, last - base.index);
  assert.is(bytes, source.file.length);
  assert.is(code(stage.ask(7, { ...place, fileOffset: 0 })), 'BAD_REQUEST');
  assert.is(code(stage.ask(7, place)), 'ok');
  stage.pass(6000);
  assert.not.ok(stage.backups.isHolding, 'the client has all of it');
  assert.is(source.openViews, 0);
});

test('a client is told to wait while the log lacks entries of the snapshot', () => {
  const stage = new Stage();
  stage.source.persisted = last - 1;
  stage.ask(1, null);
  assert.is(code(stage.ask(1, beginning)), 'OVERLOADED');
  stage.source.persisted = last;
  assert.is(code(stage.ask(1, beginning)), 'ok');
});

test('a client that is gone holds nothing for long; what it left cannot be gone on with', () => {
  const stage = new Stage();
  stage.ask(1, null);
  stage.pass(59_000);
  assert.ok(stage.backups.isHolding);
  stage.pass(2000);
  assert.not.ok(stage.backups.isHolding);
  assert.is(stage.source.openViews, 0);
  assert.is(code(stage.ask(1, beginning)), 'NOT_FOUND');
});

test('a backup ends before its log fills the disk, and a full disk can be backed up', () => {
  const stage = new Stage();
  stage.ask(1, null);
  stage.logBytes += 20e6;
  stage.source.freeBytes = 11e6;
  stage.pass(10);
  assert.ok(stage.backups.isHolding);
  stage.source.freeBytes = 9e6;
  stage.pass(10);
  assert.not.ok(stage.backups.isHolding);
  stage.source.freeBytes = 0;
  assert.is(code(stage.ask(2, null)), 'ok');
  stage.pass(1000);
  assert.is(code(stage.ask(2, beginning)), 'ok');
});

test('a slow client gets the rest from a spool, so that the store stops growing', () => {
  const stage = new Stage();
  const { source } = stage;
  stage.ask(1, null);
  stage.backups.ask({ backup: 1, after: { entriesAfter: last, fileOffset: 0 } }, () => {});
  source.spareBytes += 1e6;
  stage.backups.ticked();
  assert.equal([source.spools.size, source.openViews], [1, 0]);
  stage.pass(61_000);
  assert.is(source.spools.size, 0);
});

test('a damaged store ends its backup, and there are so many at once', () => {
  const stage = new Stage();
  stage.source.isStoreDamaged = true;
  stage.ask(1, null);
  assert.is(code(stage.ask(1, { entriesAfter: last, fileOffset: 0 })), 'NOT_FOUND');
  assert.not.ok(stage.backups.isHolding);
  for (let backup = 1; backup <= 4; backup++) assert.is(code(stage.ask(backup, null)), 'ok');
  assert.is(code(stage.ask(5, null)), 'BAD_REQUEST');
  stage.backups.stop();
  assert.is(stage.source.openViews, 0);
});

test('a backup whose client has disconnected gives up its place, once that is needed', () => {
  const stage = new Stage();
  for (const backup of [1, 2, 3, 4]) {
    stage.backups.ask({ backup, after: null, connection: { isClosed: backup > 1 } }, () => {});
  }
  assert.is(code(stage.ask(2, beginning)), 'ok');
  const begun = [5, 6, 7].map((backup) => code(stage.ask(backup, null)));
  assert.equal(begun, ['ok', 'ok', 'BAD_REQUEST']);
  const continued = [1, 2, 3, 4].map((backup) => code(stage.ask(backup, beginning)));
  assert.equal(continued, ['ok', 'ok', 'NOT_FOUND', 'NOT_FOUND']);
});

test.run();
