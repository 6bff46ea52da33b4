/**
 * What a member does about damage on its disk: it tells it once, and shows it as long as it is
 * there.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ScrubReport } from '../../../../../src/core/replica/health/scrub-report.ts';
import type {
  Scrub,
  ScrubFinding,
  ScrubListener,
} from '../../../../../src/core/storage/log/log-store.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

const finding: ScrubFinding = {
  kind: 'log',
  file: 'data/log/000000000002.wal',
  offset: 1024,
  entries: { first: 7, last: 9 },
  reason: 'a checksum is wrong',
};

class Stage {
  readonly log = new CollectedLog();
  readonly done: string[] = [];
  listener: ScrubListener | null = null;
  readonly alarm: ScrubReport;

  constructor() {
    const scrub: Scrub = {
      status: { bytes: 1, total: 2, rounds: 0 },
      start: (listener) => {
        this.listener = listener;
      },
      stop: () => {},
    };
    const { log } = this;
    const wantCheckpoint = (): number => this.done.push('checkpoint');
    this.alarm = new ScrubReport({ log, scrub, wantCheckpoint });
    this.alarm.start();
  }
}

test('damage is told once, with its place, and shown until a round finds it no more', () => {
  const { alarm, listener, log, done } = new Stage();
  assert.is(alarm.line, null);
  listener?.found(finding);
  assert.match(
    String(alarm.line),
    /000002\.wal is damaged at byte 1024, entries 7 … 9; .*repairs itself/,
  );
  assert.equal(done, ['checkpoint']);
  assert.ok(alarm.isUnfitToLead);
  listener?.roundEnded();
  listener?.found(finding);
  listener?.roundEnded();
  assert.is(log.lines.filter(({ event }) => event === 'damage found on the disk').length, 1);
  assert.equal(done, ['checkpoint', 'checkpoint']);
  assert.ok(alarm.line !== null);
  assert.ok(alarm.isUnfitToLead, 'as long as it is there');
  assert.is(alarm.ranges, 1, 'found twice it is one place');
  listener?.roundEnded();
  assert.is(alarm.line, null);
  assert.not(alarm.isUnfitToLead);
  assert.is(alarm.ranges, 0);
  assert.ok(log.lines.some(({ event }) => event === 'the damaged files are no longer in use'));
});

test('who has damaged records should not lead either: newcomers get theirs from the leader', () => {
  const { alarm, listener, done } = new Stage();
  listener?.found({ ...finding, kind: 'records' });
  assert.equal(done, []);
  assert.ok(alarm.isUnfitToLead);
  assert.match(String(alarm.line), /these records cannot be read/);
});

test('damage that is met while a snapshot is sent counts as what is found by scrubbing', () => {
  const { alarm, log } = new Stage();
  const { kind, ...damage } = finding;
  alarm.met('records', 8, { code: 'DAMAGED', message: 'damaged', damage });
  alarm.met('records', 9, { code: 'DAMAGED', message: 'damaged', damage });
  assert.ok(alarm.isUnfitToLead);
  assert.is(alarm.ranges, 1);
  assert.match(
    String(alarm.line),
    /000002\.wal is damaged at byte 1024, entries 7 … 9; these records/,
  );
  assert.is(log.lines.filter(({ event }) => event === 'damage found on the disk').length, 1);
  alarm.met('log', 70, { code: 'EIO', message: 'read 1.wal: EIO' });
  assert.is(alarm.ranges, 2);
});

test.run();
