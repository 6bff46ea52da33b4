/**
 * A migration survives a crash or a full disk before each of its operations on files, and never
 * turns damage into data. test/samples/formats.long.test.ts checks what the migrated data means.
 */

// time limit: 300 s

import * as fs from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import * as assert from 'uvu/assert';
import { hasCode } from '../../../../../src/core/base/errors.ts';
import { silentLog } from '../../../../../src/core/base/log.ts';
import { nodeClock } from '../../../../../src/core/base/node-clock.ts';
import { identityFormat } from '../../../../../src/core/storage/directory/directory-files.ts';
import { writeChecked } from '../../../../../src/core/storage/disk/checked-file.ts';
import { promised } from '../../../../../src/core/storage/disk/disk-errors.ts';
import { openStore } from '../../../../../src/core/storage/store/lmdb-store.ts';
import { openDataDirectory } from '../../../../../src/service/server/data-directory/data-directory.ts';
import {
  directoryAt,
  lockStopped,
} from '../../../../../src/service/server/data-directory/directory-access.ts';
import { shortageIn } from '../../../../../src/service/server/data-directory/full-disk.ts';
import { serverNameIn } from '../../../../../src/service/server/data-directory/server-name.ts';
import { migrateBackup } from '../../../../../src/service/server/migrations/migrate-backup.ts';
import {
  migrateDirectory,
  olderFormatOf,
  peekIdentity,
} from '../../../../../src/service/server/migrations/migrate-directory.ts';
import { migrations } from '../../../../../src/service/server/migrations/steps.ts';
import { checkFormat } from '../../../../../src/service/tools/doctor/data-checks.ts';
import { testWith, tool } from '../../../../requirements.ts';
import { filesIn, unpack } from '../../../../samples/format-samples.ts';

const test = testWith(tool('tar', 'system'));

const root = fs.mkdtempSync(join(tmpdir(), 'quorate-migrations-'));
const [old, backup] = [join(root, 'old'), join(root, 'backup')];
let copies = 0;

// The old directory has all that a step converts: a store and a snapshot. It needs no log.
test.before(() => {
  unpack('9', 'killed', root);
  fs.renameSync(join(root, 'a'), join(root, 'whole'));
  unpack('9', 'file', root);
  fs.cpSync(join(root, 'a/snapshots'), join(old, 'snapshots'), { recursive: true });
  for (const name of ['store', 'identity.json']) {
    fs.cpSync(join(root, 'whole', name), join(old, name), { recursive: true });
  }
});
test.after(() => fs.rmSync(root, { recursive: true }));

function copyOf(directory: string): string {
  const copy = join(root, `copy-${copies++}`);
  fs.cpSync(directory, copy, { recursive: true });
  return copy;
}

const migrate = (path: string) => migrateDirectory(directoryAt(path));

/** The files of a migrated directory, and the rows of its store. */
async function resultIn(path: string) {
  // LMDB's table of readers is beside the store if there was no room for it in memory.
  const { 'store/1.mdb': _, 'store/1.mdb-lock': _readers, ...files } = filesIn(path);
  const store = await openStore(join(path, 'store'), { readOnly: true });
  const rows: string[] = [];
  store.scan({ from: '', end: null }, 'ascending', (key, value) => {
    return rows.push(`${key} ${crc32(value)}`) > 0;
  });
  await new Promise<void>((closed) => store.close(closed));
  return { names: fs.readdirSync(path).sort(), files, rows };
}

async function expectedResult() {
  const path = copyOf(old);
  await migrate(path);
  return await resultIn(path);
}

const growing = [
  'mkdirSync',
  'writeFileSync',
  'fsyncSync',
  'open',
  'writev',
  'write',
  'fsync',
  'fdatasync',
];
const changing = [...growing, 'rmSync', 'renameSync', 'rename'];

/** Runs `work`, and calls `before` ahead of each of these functions of `fs`. An error that `before`
 * returns becomes the result of that call. */
async function intercepting(
  names: string[],
  before: () => Error | null,
  work: () => Promise<void>,
) {
  const module = createRequire(import.meta.url)('node:fs');
  const originals = Object.fromEntries(names.map((name) => [name, module[name]]));
  let isInside = false;
  for (const name of names) {
    module[name] = (...parameters: unknown[]) => {
      if (isInside) return originals[name](...parameters);
      isInside = true;
      try {
        const error = before();
        if (error === null) return originals[name](...parameters);
        if (name.endsWith('Sync')) throw error;
        return process.nextTick(parameters.at(-1) as () => void, error);
      } finally {
        isInside = false;
      }
    };
  }
  syncBuiltinESMExports();
  await work().finally(() => {
    Object.assign(module, originals);
    syncBuiltinESMExports();
  });
}

/** Until the identity is replaced, the older program must find all its files unchanged. */
async function assertOldOrCommitted(path: string): Promise<'old' | 'committed'> {
  if ((await olderFormatOf(directoryAt(path))) === null) return 'committed';
  const now = filesIn(path);
  for (const [name, checksum] of Object.entries(filesIn(old))) assert.is(now[name], checksum, name);
  return 'old';
}

test('the steps follow each other, up to the present format', () => {
  const ends = [...migrations.slice(1).map(({ from }) => from), identityFormat];
  assert.equal(
    migrations.map(({ to }) => to),
    ends,
  );
});

test('after a crash at any point, the next attempt gives the same result', async () => {
  const expected = await expectedResult();
  const path = copyOf(old);
  const crashed: string[] = [];
  const crash = (): null => {
    crashed.push(copyOf(path));
    return null;
  };
  await intercepting(changing, crash, () => migrate(path));
  const stages = new Set<string>();
  for (const image of crashed) {
    stages.add(await assertOldOrCommitted(image));
    // Every tool takes the lock, and may then read a directory of the present format.
    (await lockStopped(image)).release();
    if ((await olderFormatOf(directoryAt(image))) !== null) await migrate(image);
    assert.equal(await resultIn(image), expected, image);
  }
  assert.equal([...stages], ['old', 'committed']);
});

test('a full disk at any point is reported as such, and loses nothing', async () => {
  const expected = await expectedResult();
  let failures = 0;
  for (let at = 1, calls = 1; calls >= at - 1; at++) {
    const path = copyOf(old);
    calls = 0;
    const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    await intercepting(
      growing,
      () => (++calls === at ? full : null),
      () => migrate(path),
    ).catch((error) => {
      failures += 1;
      assert.ok(shortageIn(error), `at call ${at}: ${error.stack}`);
    });
    await assertOldOrCommitted(path);
    await migrate(path);
    assert.equal(await resultIn(path), expected, `at call ${at}`);
  }
  assert.ok(failures > 15, `${failures} failures`);
});

/** Flips one bit of a file. */
function flip(file: string, at: (bytes: Buffer) => number): void {
  const bytes = fs.readFileSync(file);
  const offset = at(bytes);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  fs.writeFileSync(file, bytes);
}

test('a damaged store or snapshot is refused with advice, and nothing changes', async () => {
  const files = Object.keys(filesIn(old)).filter((name) => /\.(mdb|snapshot)$/.test(name));
  assert.is(files.length, 2);
  for (const name of files) {
    const path = copyOf(old);
    // The middle of these files is in their longest value.
    flip(join(path, name), ({ length }) => length >> 1);
    const before = filesIn(path);
    const error = await migrate(path).then(
      () => null,
      (failure: Error) => failure,
    );
    assert.match(`${error?.message}`, /damaged.*nothing was migrated; move .* away/, name);
    assert.equal(filesIn(path), before);
  }
});

test('a backup with a flipped bit, or another length, is never migrated', async () => {
  const [source, target] = [join(root, 'damaged'), join(root, 'target')];
  const bytes = fs.readFileSync(backup);
  const state = bytes.indexOf('QUORSNAP');
  const near = (at: number) => Array.from({ length: 40 }, (_, i) => at + 3 * i);
  const offsets = [
    ...near(20),
    ...near(state - 20),
    bytes.length >> 1,
    ...near(bytes.length - 118),
  ];
  const harms = [
    ...offsets.map((offset) => () => flip(source, () => offset)),
    ...[21, state, bytes.length - 1, bytes.length + 1].map(
      (size) => () => fs.truncateSync(source, size),
    ),
  ];
  for (const [at, harm] of harms.entries()) {
    fs.writeFileSync(source, bytes);
    harm();
    const error = await migrateBackup(source, target, () => {}).catch((failure) => failure);
    assert.ok(hasCode(error, 'DAMAGED'), `harm ${at}: ${error}`);
    assert.equal(
      fs.readdirSync(root).filter((name) => name.startsWith('target')),
      [],
    );
  }
});

function withIdentity(fields: { format: number; former?: object }): Promise<string> {
  const path = fs.mkdtempSync(join(root, 'identity-'));
  const all = { privateKey: '00', incarnation: 'a', membership: null, ...fields };
  return promised((done) => writeChecked(directoryAt(path), 'identity.json', all, done)).then(
    () => path,
  );
}

test('an evicted server keeps its former cluster, under the name in its settings', async () => {
  const former = { clusterId: 'c', memberId: 2, log: 'put-out' };
  const data = directoryAt(await withIdentity({ format: 9, former }));
  await migrateDirectory(data, { clusterName: 'shop' });
  assert.equal((await peekIdentity(data))?.former, { clusterName: 'shop', ...former });
});

test('doctor tells a format that is migrated from those that cannot be read', async () => {
  const cases = [
    [8, /^problem .* has no migration/],
    [10, /^problem .* has no migration/],
    [9, /^warning .* The next start migrates it/],
    [identityFormat, /^$/],
    [identityFormat + 1, /^problem .* newer version/],
  ] as const;
  for (const [format, pattern] of cases) {
    const findings = await checkFormat(await withIdentity({ format }));
    assert.match(findings.map(({ verdict, message }) => `${verdict} ${message}`).join(), pattern);
  }
});

test('a start that is refused migrates nothing, and the server keeps its name', async () => {
  const path = join(root, 'whole');
  const before = filesIn(path);
  assert.is(await serverNameIn(path), 'a');
  const deps = { clock: nodeClock, log: silentLog, fatal: assert.unreachable };
  const refusals = [
    ['another', async () => {}, /belongs to cluster/],
    [null, () => Promise.reject(new Error('no secret')), /no secret/],
  ] as const;
  for (const [clusterName, accept, pattern] of refusals) {
    const opening = openDataDirectory({ path, serverName: 'a', clusterName }, { ...deps, accept });
    assert.match(await opening.then(() => 'opened', String), pattern);
    assert.equal(filesIn(path), before);
  }
});

test.run();
