/**
 * A log whose first segment was made ahead, in a real data directory: used once, by the process
 * that made it, whole; and no other file is left of it.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../src/network/node-clock.js';
import type { Membership } from '../../src/raft/types.js';
import { bootstrapAlone } from '../../src/server/directory/bootstrap.js';
import {
  type OpenDirectory,
  openDataDirectory,
} from '../../src/server/directory/data-directory.js';
import { segmentBytesMaxDefault } from '../../src/storage/log/log-store.js';
import { EventLog } from '../storage/wal-fixture.js';
import { withDirectory } from './with-directory.js';

const segmentName = '000000000001.wal';

function open(directory: string): Promise<OpenDirectory> {
  const deps = { clock: nodeClock, log: new EventLog(), fatal: assert.unreachable };
  return openDataDirectory({ path: directory, serverName: 'a', clusterName: 'test' }, deps);
}

/** Creates a cluster of one in the directory; what is in the directory then. */
async function found(location: OpenDirectory, directory: string): Promise<readonly string[]> {
  const { incarnation } = location.identity;
  const { clusterId, memberId, base } = bootstrapAlone('test', {
    peerId: 'aa',
    incarnation,
    name: 'a',
  });
  const place = { clusterName: 'test', clusterId, memberId, joinIndex: 0 };
  const { store } = await location.initializeLog(place, base);
  await new Promise<void>((closed) => store.close(closed));
  const { size } = fs.statSync(path.join(directory, 'log', segmentName));
  assert.is(size, segmentBytesMaxDefault);
  return fs.readdirSync(directory).sort();
}

test('a log is created in the prepared segment, also while that is still being made', async () => {
  await withDirectory(async (directory) => {
    const location = await open(directory);
    location.prepareLog();
    const names = await found(location, directory);
    assert.not(
      names.some((name) => name.startsWith('prepared')),
      names.join(),
    );
    await location.close();
    const again = await open(directory);
    const { membership } = again;
    assert.ok(membership);
    const { store } = await again.openLog(membership as Membership);
    await new Promise<void>((closed) => store.close(closed));
    await again.close();
  });
});

test('a directory is given free only when nothing is written there any more', async () => {
  await withDirectory(async (directory) => {
    const location = await open(directory);
    location.prepareLog();
    await location.close();
    const names = fs.readdirSync(directory).filter((name) => name.startsWith('prepared'));
    assert.equal(names, ['prepared.wal']);
    assert.is(fs.statSync(path.join(directory, 'prepared.wal')).size, segmentBytesMaxDefault);
  });
});

test('what another process prepared is removed, never used', async () => {
  await withDirectory(async (directory) => {
    fs.writeFileSync(path.join(directory, 'prepared.wal'), 'half of it');
    fs.writeFileSync(path.join(directory, 'prepared.wal.tmp'), 'half of it');
    const location = await open(directory);
    const names = await found(location, directory);
    assert.not(
      names.some((name) => name.startsWith('prepared')),
      names.join(),
    );
    await location.close();
  });
});

test.run();
