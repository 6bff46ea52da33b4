/**
 * A cluster is rebuilt only from a log that is whole: of a compacted one the state before its base
 * would be forgotten. The server gets a new id.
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
import { directoryAt } from '../../src/server/directory/directory-access.js';
import { type Identity, loadIdentity } from '../../src/storage/directory/directory-files.js';
import { NodeDisk } from '../../src/storage/disk/node-disk.js';
import { saveManifest } from '../../src/storage/segments/manifest.js';
import { base as single } from '../machine/fixtures.js';
import { configurationOf } from '../raft/lone-core.js';
import { command, EventLog } from '../storage/wal-fixture.js';

const base = { ...single, configuration: configurationOf(3) };

/** Runs `body` with the data directory of member 1, whose log ends at entry 3. */
async function withSurvivor(body: (data: string) => Promise<void>): Promise<void> {
  const data = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-rescue-'));
  try {
    const directory = await open(data);
    const place = { clusterName: 'c', clusterId: 'ab', memberId: 1, joinIndex: 0 };
    const { store } = await directory.initializeLog(place, base);
    const hardState = { term: 1, vote: 1 };
    const entries = [command(2, 1, 10), command(3, 1, 10)];
    await new Promise<void>((done) => {
      store.append({ truncateFrom: null, hardState, entries }, done);
    });
    await new Promise<void>((done) => store.close(done));
    await directory.close();
    await body(data);
  } finally {
    fs.rmSync(data, { recursive: true, force: true });
  }
}

function open(data: string) {
  const fatal = (reason: string): void => assert.unreachable(reason);
  const deps = { clock: nodeClock, log: new EventLog(), fatal };
  return openDataDirectory({ path: data, serverName: 'n1', clusterName: 'c' }, deps);
}

test('the server gets a new id: joining servers find its old incarnation under the old one', () =>
  withSurvivor(async (data) => {
    const survivor = await openSurvivor(data);
    const { index } = await survivor.rebuild([]).finally(() => survivor.close());
    const identity = await new Promise<Identity | null>((resolve) => {
      loadIdentity(directoryAt(data), (_, found) => resolve(found));
    });
    assert.equal([index, identity?.membership?.memberId], [4, 4]);
  }));

test('a log that begins behind a snapshot is rejected, and said to be', () =>
  withSurvivor(async (data) => {
    await (await openSurvivor(data)).close();
    const manifest = { origin: base, firstSegment: 1, archive: [], begins: null };
    const log = { disk: new NodeDisk(), directory: `${data}/log`, checksum: crc32 };
    await new Promise<void>((done) => {
      saveManifest(log, { ...manifest, base: { ...base, index: 2, term: 1 } }, () => done());
    });
    const survivor = await openSurvivor(data);
    assert.is(survivor.report([]).lastIndex, 3);
    const rejected = await survivor.rebuild([]).then(
      () => 'rebuilt',
      (error: Error) => error.message,
    );
    await survivor.close();
    assert.match(
      rejected,
      /begins at entry 2: a cluster can be rebuilt only from a log that is whole/,
    );
  }));

test.run();
