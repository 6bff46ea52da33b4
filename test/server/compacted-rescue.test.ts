/**
 * A cluster is rebuilt only from a log that is whole: of a compacted one the state before its base
 * would be forgotten.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { openSurvivor } from '../../src/admin/rescue.js';
import { nodeClock } from '../../src/network/node-clock.js';
import { openDataDirectory } from '../../src/server/directory/data-directory.js';
import { NodeDisk } from '../../src/storage/disk/node-disk.js';
import { saveManifest } from '../../src/storage/segments/manifest.js';
import { base } from '../machine/fixtures.js';
import { command, EventLog } from '../storage/wal-fixture.js';

test('a log that begins behind a snapshot is rejected, and said to be', async () => {
  const data = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-rescue-'));
  try {
    const options = { path: data, serverName: 'n1', clusterName: 'c' };
    const fatal = (reason: string): void => assert.unreachable(reason);
    const directory = await openDataDirectory(options, {
      clock: nodeClock,
      log: new EventLog(),
      fatal,
    });
    const place = { clusterName: 'c', clusterId: 'ab', memberId: 1, joinIndex: 0 };
    const { store } = await directory.initializeLog(place, base);
    const hardState = { term: 1, vote: 1 };
    const entries = [command(2, 1, 10), command(3, 1, 10)];
    await new Promise<void>((done) => {
      store.append({ truncateFrom: null, hardState, entries }, done);
    });
    await new Promise<void>((done) => store.close(done));
    await directory.close();
    await (await openSurvivor(data)).close();

    const manifest = { origin: base, firstSegment: 1, archive: [], begins: null };
    const log = { disk: new NodeDisk(), directory: `${data}/log`, checksum: crc32 };
    await new Promise<void>((done) => {
      saveManifest(log, { ...manifest, base: { ...base, index: 2, term: 1 } }, () => done());
    });
    const rejected = await openSurvivor(data).then(
      () => 'opened',
      (error: Error) => error.message,
    );
    assert.match(
      rejected,
      /begins at entry 2: a cluster can be rebuilt only from a log that is whole/,
    );
  } finally {
    fs.rmSync(data, { recursive: true, force: true });
  }
});

test.run();
