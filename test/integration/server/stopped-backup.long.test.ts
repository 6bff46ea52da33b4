/**
 * A backup of a stopped server's directory has all that its log has, also where that was compacted:
 * the way out when the majority is lost and nobody can be asked.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { saveIdentity } from '../../../src/core/storage/directory/directory-files.ts';
import { promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { verifyBackup } from '../../../src/service/tools/backup/backup.ts';
import { restoreBackup } from '../../../src/service/tools/backup/restore-backup.ts';
import { saveStopped } from '../../../src/service/tools/backup/stopped-backup.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { makeSmallDirectory } from './small-directory.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-stopped-'));
const reported = (): void => {};

test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

test('all that a compacted log has comes back, to its last entry', async () => {
  const data = path.join(directory, 'data');
  await makeSmallDirectory(data, path.join(directory, 'first'));
  const file = path.join(directory, 'stopped.backup');
  const saved = await saveStopped(file, data, reported);
  assert.is(saved.server, 'a');
  assert.equal(
    fs.readdirSync(path.join(data, 'snapshots')),
    [],
    'its snapshot is in the store now',
  );
  assert.not.ok(fs.readdirSync(directory).some((name) => name.endsWith('.tmp')));
  assert.equal(await verifyBackup(file, reported), saved);

  const next = path.join(directory, 'next');
  await restoreBackup(file, { data: next, id: 'b' }, reported);
  const server = await createTestServer({ id: 'b', data: next });
  const client = await connect({ server });
  // 13 from the first cluster, and 60 that were written to the log of the second.
  const { records } = await client.read({ stream: 's1' });
  assert.is(records.length, 73);
  assert.is((await client.range({ prefix: 'key ' })).count, 60);
  await client.close();
  await server.stop();
});

test('a directory without a member is rejected', async () => {
  const none = await saveStopped(path.join(directory, 'x'), directory, reported).catch(
    (error: Error) => error.message,
  );
  assert.match(String(none), /is not the data directory of a server/);
});

test('a directory whose state was found wrong is rejected: a backup would spread it', async () => {
  const data = path.join(directory, 'wrong');
  fs.mkdirSync(data);
  const membership = { clusterName: 'c', clusterId: 'c1', memberId: 1, joinIndex: 0 };
  const privateKey = Uint8Array.of(1);
  const identity = { privateKey, incarnation: 'i', membership, error: 'its state is wrong' };
  const checked = { disk: new NodeDisk(), directory: data, checksum: crc32 };
  await promised<null>((done) => saveIdentity(checked, identity, (error) => done(error, null)));
  const error = await saveStopped(path.join(directory, 'y'), data, reported).catch(
    (error: Error) => error.message,
  );
  assert.match(String(error), /its state is wrong; use another member/);
});

test.run();
