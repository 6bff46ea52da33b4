/**
 * The switch of a data directory to a restored cluster, with a power cut or an error at every
 * operation. The next opening finds the old files or the new ones, never a mixture.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  type Identity,
  loadIdentity,
  saveIdentity,
} from '../../../../../src/core/storage/directory/directory-files.ts';
import { promised } from '../../../../../src/core/storage/disk/disk-errors.ts';
import {
  asideDirectory,
  commitSwitch,
  finishSwitch,
  switchPaths,
} from '../../../../../src/core/storage/offline/directory-switch.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { untilIdle } from '../../../../support/storage/until-idle.ts';
import { checksum } from '../../../../support/storage/wal-fixture.ts';

const parts = ['log', 'snapshots', 'store', 'incoming'];
const oldFiles = parts.map((part) => `${part}/old`);
const newFiles = ['log/new', 'snapshots/new'];

function identityOf(name: string): Identity {
  const membership = { clusterName: 'c', clusterId: name, memberId: 1, joinIndex: 0 };
  return { privateKey: Uint8Array.of(1, 2), incarnation: name, membership };
}

const at = (disk: MemoryDisk, directory = 'data') => ({ disk, directory, checksum });

/** A data directory with a restored cluster in its work directory. */
async function prepared(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  for (const file of oldFiles) disk.put(`data/${file}`, Uint8Array.of(1));
  for (const file of newFiles)
    disk.put(`${switchPaths('data').restored}/${file}`, Uint8Array.of(2));
  await promised((done) => saveIdentity(at(disk), identityOf('old'), done));
  return disk.clone();
}

/** @returns whether the switch has ended, which it does not after a power cut */
async function runSwitch(disk: MemoryDisk): Promise<boolean> {
  const run = () => commitSwitch(at(disk), identityOf('new')).then(() => finishSwitch(at(disk)));
  return (await untilIdle(disk, run)) !== 'none';
}

async function contents(disk: MemoryDisk, directory: string) {
  const identity = await promised<Identity>((done) => loadIdentity(at(disk, directory), done));
  const files: string[] = [];
  for (const part of parts) {
    const names = await promised<readonly string[]>((done) => {
      disk.list(`${directory}/${part}`, done);
    });
    files.push(...names.map((name) => `${part}/${name}`));
  }
  return { identity, files };
}

/** Opens the directory as a start does, and checks it. @returns whose it is */
async function reopen(disk: MemoryDisk): Promise<'old' | 'new'> {
  await finishSwitch(at(disk));
  const found = await contents(disk, 'data');
  const isOld = found.identity.incarnation === 'old';
  if (!isOld) assert.equal(found, { identity: identityOf('new'), files: newFiles });
  const old = isOld ? found : await contents(disk, asideDirectory('data', 'new'));
  assert.equal(old, { identity: identityOf('old'), files: oldFiles });
  return isOld ? 'old' : 'new';
}

function fates(seed: number): readonly (() => Fate)[] {
  const rng = new Rng(seed);
  const any: readonly Fate[] = ['old', 'new', 'zero'];
  return [() => 'old', () => 'new', () => any[rng.below(3)] as Fate];
}

/** Runs `work` with a power cut at each of its operations, and checks what each cut leaves. */
async function withEachCut(
  before: MemoryDisk,
  work: (disk: MemoryDisk) => Promise<unknown>,
  check: (left: MemoryDisk, hasEnded: boolean) => Promise<unknown>,
): Promise<void> {
  for (let crashAt = 1; ; crashAt++) {
    const disk = before.clone();
    disk.crashAt = crashAt;
    await work(disk);
    for (const fate of fates(crashAt)) await check(disk.afterCrash(fate), !disk.isCrashed);
    if (!disk.isCrashed) return;
  }
}

test('trap 21: a power cut at any step leaves the old member or the new cluster', async () => {
  const outcomes = new Set<string>();
  await withEachCut(await prepared(), runSwitch, async (left, hasEnded) => {
    outcomes.add(`${hasEnded ? 'ended' : 'cut'} ${await reopen(left)}`);
  });
  assert.equal([...outcomes].sort(), ['cut new', 'cut old', 'ended new']);
});

test('a second power cut, while a start finishes the switch, changes no outcome', async () => {
  const finish = (disk: MemoryDisk) => untilIdle(disk, () => finishSwitch(at(disk)));
  await withEachCut(await prepared(), runSwitch, async (left) => {
    const outcome = await reopen(left.clone());
    await withEachCut(left, finish, async (again) => assert.is(await reopen(again), outcome));
  });
});

test('a full disk at any step is reported, and leaves the old or the new cluster', async () => {
  const outcomes = new Set<string>();
  for (let failing = 1; ; failing++) {
    const disk = await prepared();
    disk.faultAt = (n) => (n === failing ? { code: 'ENOSPC' } : null);
    const outcome = await runSwitch(disk).catch((error: Error) => error.message);
    if (disk.operations < failing) break;
    assert.match(String(outcome), /ENOSPC/);
    outcomes.add(await reopen(disk.clone()));
  }
  assert.equal([...outcomes].sort(), ['new', 'old']);
});

test.run();
