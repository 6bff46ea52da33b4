/**
 * A round of the scrubber covers the store, and its damage reaches the member.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { GuardedStore } from '../../../src/core/replica/checkpoints/guarded-store.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { Scrubber } from '../../../src/core/storage/log/scrubber.ts';
import { openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { storeScrub } from '../../../src/service/server/data-directory/store-scrub.ts';
import { within } from '../../support/process/servers.ts';
import { close, newDirectory, numbered, write } from '../../support/storage/store-fixture.ts';

test('the scrubber finds a damaged row that nobody reads', async () => {
  const data = newDirectory();
  const engine = await openStore(join(data, 'store'));
  const store = new GuardedStore(engine);
  await write(store, numbered('k', 300, 100));
  const path = join(data, 'store', '1.mdb');
  const descriptor = fs.openSync(path, 'r+');
  fs.writeSync(descriptor, '7', fs.readFileSync(path).indexOf('100;100;'));
  fs.closeSync(descriptor);
  const deps = { disk: new NodeDisk(), checksum: crc32, clock: nodeClock };
  const pace = { bytesPerSecond: 1e9, restMillis: 1 };
  const scrubber = new Scrubber(data, pace, {
    ...deps,
    store: storeScrub(engine, store, silentLog),
  });
  const found = new Promise<string>((resolve) => {
    store.onDamage = resolve;
  });
  scrubber.start({ found: () => undefined, roundEnded: () => undefined });
  assert.match(await within(30_000, 'the damage', found), /1\.mdb: damaged .*checksum/);
  scrubber.stop();
  await close(store);
});

test.run();
