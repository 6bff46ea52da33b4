/**
 * Scheduled backups: who takes one, when, what stays in the directory, and what happens when one
 * fails. The command that takes them is replaced by a file with a word in it.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { lastBackup } from '../../src/replica/status.js';
import { Backups } from '../../src/server/backups.js';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { HandClock } from '../replica/hand-clock.js';
import { CollectedLog } from '../transport/transport-world.js';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-schedule-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

const hourMillis = 3_600_000;
const minuteMillis = 60_000;

/** Three servers with the same schedule, each with a directory of its own; the first one leads. */
class Stage {
  readonly clock = new HandClock();
  readonly log = new CollectedLog();
  readonly servers: readonly Backups[];
  leader = 1;
  /** Servers that cannot save. */
  broken: readonly number[] = [];
  readonly #root: string;

  constructor(name: string) {
    this.#root = path.join(directory, name);
    this.servers = [1, 2, 3].map((id) => this.make(id));
    for (const id of [1, 2, 3]) fs.mkdirSync(this.directory(id), { recursive: true });
  }

  directory(id: number): string {
    return path.join(this.#root, `s${id}`);
  }

  files(id: number): readonly string[] {
    return fs.readdirSync(this.directory(id)).sort();
  }

  make(id: number): Backups {
    const plan = { everyMillis: hourMillis, directory: this.directory(id), keep: 2, cluster: 'c' };
    const { clock, log } = this;
    const save = async (file: string): Promise<void> => {
      if (this.broken.includes(id)) throw new Error('the disk is full');
      fs.writeFileSync(file, 'a backup');
    };
    return new Backups(plan, { clock, log, save, status: () => this.#status(id) });
  }

  /** Lets time pass; every server looks each minute. */
  async pass(millis: number): Promise<void> {
    for (let passed = 0; passed < millis; passed += minuteMillis) {
      this.clock.pass(minuteMillis);
      for (const server of this.servers) await server.look();
    }
  }

  #status(id: number): ClusterStatus {
    const members = [1, 2, 3].map((memberId) => {
      return { name: `s${memberId}`, memberId, peerId: `p${memberId}`, health: 'alive' };
    });
    const record = (peer: string) => ({ backupAt: this.servers[Number(peer[1]) - 1]?.lastAt });
    const backup = lastBackup(members, { record } as never, this.clock.wallMillis());
    const leader = this.leader === 0 ? null : { memberId: this.leader };
    const self = { memberId: id };
    return { clusterId: 'beefcafe0001', members, leader, backup, self } as unknown as ClusterStatus;
  }
}

test('the leader takes one each time, and keeps so many', async () => {
  const stage = new Stage('leader');
  // What a crash left, and the backups of another cluster with the same name.
  const others = [1, 2, 3, 4].map((day) => `c-00000000-2020010${day}T000000Z.backup`);
  for (const name of ['c-beefcafe-20200101T000000Z.backup.tmp', ...others]) {
    fs.writeFileSync(path.join(stage.directory(1), name), '');
  }
  await stage.pass(3 * minuteMillis);
  assert.equal(stage.files(1), [...others, 'c-beefcafe-20231114T221620Z.backup']);
  await stage.pass(190 * minuteMillis);
  assert.equal([stage.files(1).length, stage.files(2), stage.files(3)], [6, [], []]);
  assert.is(stage.log.lines.length, 4);
  // A server that starts again knows what it has.
  const again = stage.make(1);
  await again.look();
  assert.is(again.lastAt, stage.servers[0]?.lastAt);
});

test('the unfinished file of another server in the same directory stays', async () => {
  const stage = new Stage('shared');
  const unfinished = 'c-beefcafe-20231114T220000Z.backup.tmp';
  fs.writeFileSync(path.join(stage.directory(1), unfinished), '');
  await stage.pass(3 * minuteMillis);
  assert.equal(stage.files(1), [unfinished, 'c-beefcafe-20231114T221620Z.backup']);
});

test('another leader goes on with the same schedule', async () => {
  const stage = new Stage('next');
  await stage.pass(30 * minuteMillis);
  stage.leader = 2;
  await stage.pass(25 * minuteMillis);
  assert.equal(stage.files(2), []);
  await stage.pass(10 * minuteMillis);
  assert.is(stage.files(2).length, 1);
});

test('where the leader cannot, the next member does, and nothing old is deleted', async () => {
  const stage = new Stage('broken');
  await stage.pass(2 * hourMillis);
  const before = stage.files(1);
  assert.is(before.length, 2);
  stage.broken = [1];
  await stage.pass(30 * minuteMillis);
  assert.equal(stage.files(1), before);
  assert.equal([stage.files(2).length, stage.files(3).length], [1, 0]);
  const failed = stage.log.lines.filter(({ level }) => level === 'error');
  assert.ok(failed.length > 0 && failed.length < 3);
  assert.is(failed[0]?.fields['reason'], 'the disk is full');
});

test('without a leader nobody takes one; a backup from the future does not count', async () => {
  const stage = new Stage('none');
  stage.leader = 0;
  await stage.pass(hourMillis);
  assert.equal(
    [1, 2, 3].flatMap((id) => stage.files(id)),
    [],
  );
  stage.leader = 1;
  stage.clock.aheadMillis = 24 * hourMillis;
  await stage.pass(65 * minuteMillis);
  const wrong = stage.files(1);
  assert.is(wrong.length, 2);
  stage.clock.aheadMillis = 0;
  await stage.pass(2 * minuteMillis);
  // The new one has the earliest time, and stays; the older of the wrong ones goes.
  assert.equal(stage.files(1).slice(1), wrong.slice(1));
  assert.ok((stage.files(1)[0] as string) < (wrong[0] as string));
});

test.run();
