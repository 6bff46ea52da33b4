/**
 * A server without an open log waits for space on its disk, and can be stopped meanwhile.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogBase, Membership } from '../../../../../src/core/raft/types.ts';
import type { DataDirectory, OpenedLog } from '../../../../../src/core/replica/data-directory.ts';
import { SpaceWaiter } from '../../../../../src/core/replica/health/space-waiter.ts';
import type { DiskError } from '../../../../../src/core/storage/disk/disk.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const [own, base, opened] = [{} as Membership, {} as LogBase, {} as OpenedLog];
const full = { code: 'ENOSPC', message: 'write: ENOSPC' };

/** A directory on which every operation has the same outcome. */
class Stage {
  readonly clock = new FakeClock();
  readonly log = new EventLog();
  readonly stopping = new AbortController();
  readonly outcomes: string[] = [];
  readonly waiter: SpaceWaiter;
  readonly directory: DataDirectory;
  error: DiskError | null = full;
  /** The log can be opened despite the error. */
  opens = false;
  attempts = 0;

  constructor() {
    const answer = (...parameters: unknown[]): void => {
      this.attempts += 1;
      const done = parameters.at(-1) as (error: DiskError | null, log: OpenedLog | null) => void;
      done(this.error, this.error === null || this.opens ? opened : null);
    };
    const directory: DataDirectory = {
      ...{ createLog: answer, installIncoming: answer, openIncoming: answer },
      ...{ keepIdentity: answer, saveMembership: answer, saveAddresses: answer },
    };
    this.waiter = new SpaceWaiter(this);
    this.directory = this.waiter.around(directory);
  }

  readonly done = (error: DiskError | null): void => {
    this.outcomes.push(error?.code ?? 'done');
  };

  install(): void {
    this.directory.installIncoming(own, this.stopping.signal, this.done);
  }
}

test('joining and installing go on when the disk has space again', () => {
  const operations: readonly ((stage: Stage) => void)[] = [
    ({ directory, done }) => directory.keepIdentity(done),
    ({ directory, done }) => directory.createLog(own, base, done),
    ({ directory, done }) => directory.saveMembership(own, done),
    (stage) => stage.install(),
  ];
  for (const begin of operations) {
    const stage = new Stage();
    begin(stage);
    for (let second = 0; second < 3; second++) stage.clock.pass(1000);
    assert.equal([stage.attempts, stage.outcomes], [4, []]);
    stage.error = null;
    stage.clock.pass(10_000);
    stage.stopping.abort();
    assert.equal([stage.attempts, stage.outcomes], [5, ['done']]);
    assert.equal(stage.log.events, ['the disk is full', 'the disk has space again']);
  }
});

test('other errors are passed on, and so is a log that was opened without the snapshot', () => {
  const stage = new Stage();
  stage.opens = true;
  stage.install();
  Object.assign(stage, { opens: false, error: { code: 'EIO', message: 'write: EIO' } });
  stage.install();
  assert.equal([stage.outcomes, stage.log.events], [['ENOSPC', 'EIO'], []]);
});

test('a stop ends the waiting, and nothing is written after it', () => {
  const stage = new Stage();
  stage.install();
  stage.waiter.stop();
  stage.stopping.abort();
  stage.clock.pass(10_000);
  assert.equal([stage.attempts, stage.outcomes], [1, ['ENOSPC']]);
});

test.run();
