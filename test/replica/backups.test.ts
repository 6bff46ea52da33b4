/**
 * Backups that clients take, frame by frame: all that the snapshot knows arrives, whatever is asked
 * twice; the log lets go of nothing meanwhile, and of all when the client is gone.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Outcome } from '../../src/replica/api.js';
import { Backups, type BackupsDeps } from '../../src/replica/snapshot/backups.js';
import { decodeTransfer } from '../../src/wire/peer/transfer-codec.js';
import {
  isAllThere,
  placeBehind,
  type TransferPlace,
} from '../../src/wire/peer/transfer-position.js';
import { base } from '../storage/wal-fixture.js';
import { CollectedLog } from '../transport/transport-world.js';
import { HandClock } from './hand-clock.js';
import { Source } from './transfer-world.js';

const last = 100;

/** A server that makes backups of a log in memory. */
class Stage {
  readonly clock = new HandClock();
  readonly source = new Source(last, 'state');
  readonly backups: Backups;
  hasSpace = true;
  /** Told by the snapshotter. */
  fault: string | null = null;
  /** Snapshots that are not written yet. */
  writing: (() => void)[] = [];
  isSlow = false;

  constructor() {
    const { clock, source } = this;
    const deps: BackupsDeps = {
      clock,
      log: new CollectedLog(),
      hasSpace: () => this.hasSpace,
      machine: source,
      store: source.store(clock),
      snapshotter: {
        want: (done) => {
          const written = (): void => done(this.fault);
          if (this.isSlow) this.writing.push(written);
          else clock.afterTurn(written);
        },
      },
      snapshots: {
        openNewest: (done) => {
          source.openFiles += 1;
          const { header, file, sha256 } = source;
          const close = (): void => {
            source.openFiles -= 1;
          };
          const read = (position: number, into: Uint8Array, then: (e: null, n: number) => void) => {
            into.set(file.subarray(position, position + into.length));
            clock.afterTurn(() => then(null, Math.min(into.length, file.length - position)));
          };
          done(null, { header, fileBytes: file.length, sha256, read, close });
        },
      },
    };
    this.backups = new Backups(deps);
  }

  /** What a question is answered by now; null: by nothing yet. */
  ask(backup: number, after: TransferPlace | null): Outcome<Uint8Array> | null {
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
  const goal = { index: last, fileBytes: source.file.length };
  const entries: number[] = [];
  let bytes = 0;
  let place: TransferPlace = { entriesAfter: 0, fileOffset: 0 };
  while (!isAllThere(place, goal)) {
    const once = stage.ask(7, place);
    const again = stage.ask(7, place);
    assert.equal(once, again);
    if (once?.ok !== true) throw new Error(code(once));
    const part = decodeTransfer(once.value);
    if (part.type !== 'entries' && part.type !== 'piece') throw new Error(part.type);
    if (part.type === 'entries') entries.push(...part.entries.map(({ index }) => index));
    else bytes += part.bytes.length;
    const next = placeBehind(part, place, goal);
    assert.ok(next !== null);
    place = next as TransferPlace;
  }
  assert.is(entries.length, last - base.index);
  assert.is(bytes, source.file.length);
  assert.is(code(stage.ask(7, place)), 'BAD_REQUEST');
  stage.pass(6000);
  assert.not.ok(stage.backups.isHolding, 'the client has all of it');
  assert.is(source.openFiles, 0);
});

test('a client that waits for a large snapshot is told so in time, and has it later', () => {
  const stage = new Stage();
  stage.isSlow = true;
  let reported: Outcome<Uint8Array> | null = null;
  stage.backups.ask({ backup: 1, after: null }, (outcome) => {
    reported = outcome;
  });
  stage.pass(400);
  assert.is(code(reported), 'OVERLOADED');
  for (const written of stage.writing) written();
  assert.is(code(stage.ask(1, null)), 'ok');
});

test('a client that is gone holds nothing for long; what it left cannot be gone on with', () => {
  const stage = new Stage();
  stage.ask(1, null);
  stage.pass(59_000);
  assert.ok(stage.backups.isHolding);
  stage.pass(2000);
  assert.not.ok(stage.backups.isHolding);
  assert.is(stage.source.openFiles, 0);
  assert.is(code(stage.ask(1, { entriesAfter: 0, fileOffset: 0 })), 'NOT_FOUND');
});

test('a full disk makes none, and ends those under way', () => {
  const stage = new Stage();
  stage.ask(1, null);
  stage.hasSpace = false;
  assert.is(code(stage.ask(2, null)), 'DISK_FAILED');
  stage.pass(10);
  assert.not.ok(stage.backups.isHolding);
});

test('a snapshot that cannot be written is an error, and there are so many at once', () => {
  const stage = new Stage();
  stage.fault = 'EIO';
  assert.is(code(stage.ask(1, null)), 'DISK_FAILED');
  stage.fault = null;
  for (let backup = 1; backup <= 4; backup++) assert.is(code(stage.ask(backup, null)), 'ok');
  assert.is(code(stage.ask(5, null)), 'BAD_REQUEST');
  stage.backups.stop({ code: 'STOPPING', message: 'the server is stopping' });
  assert.is(stage.source.openFiles, 0);
});

test.run();
