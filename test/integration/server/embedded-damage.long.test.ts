/**
 * Damage that a client's call meets is the server's to handle. It is no uncaught error in the
 * program that embeds the server.
 */

import { EventEmitter, once } from 'node:events';
import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { currentFile } from '../../../src/core/storage/store/store-files.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { eventually } from '../../support/process/eventually.ts';
import { within } from '../../support/process/servers.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';

test('a client in the same process reads a damaged value', () =>
  withDirectory(async (data) => {
    const options = { data, mdns: false, listen: '127.0.0.1:0', scrubBytesPerSecond: 0 };
    {
      await using server = await createTestServer(options);
      await using client = await connect({ server });
      await client.put('key', 'intact'.padEnd(3000));
    }
    const log = new CollectedLog();
    const events = new EventEmitter();
    const failed = once(events, 'fatal');
    const server = await createTestServer({
      ...options,
      log,
      onFatal: (why) => events.emit('fatal', why),
    });
    const client = await connect({ server });
    // Until then, a read would wait, and run in a callback of the replica.
    await eventually('it has caught up', () => log.has('ready to serve client requests'));
    const uncaught: Error[] = [];
    const note = (error: Error) => uncaught.push(error);
    process.on('uncaughtException', note);
    const file = fs.openSync(currentFile(`${data}/store`) as string, 'r+');
    fs.writeSync(file, 'X', fs.readFileSync(file).indexOf('intact'));
    fs.closeSync(file);
    const read = client.get('key', { consistency: 'stale' }).catch(() => 'failed');
    assert.match(String(await within(20_000, 'the damage', failed)), 'the store is damaged');
    await client.close();
    await within(20_000, 'the stop', server.stop());
    process.off('uncaughtException', note);
    assert.equal([await read, uncaught], ['failed', []]);
  }));

test('a change of the working directory is not taken for a lost data directory', () =>
  withDirectory(async (directory) => {
    const before = process.cwd();
    fs.mkdirSync(`${directory}/other`, { recursive: true });
    process.chdir(directory);
    try {
      const options = { data: 'data', auditLog: 'audit', mdns: false, listen: '127.0.0.1:0' };
      await using server = await createTestServer(options);
      await using client = await connect({ server });
      process.chdir('other');
      const until = performance.now() + 300;
      // The server checks the name of its log after a write, every 100 ms.
      while (performance.now() < until) await client.put('key', 'value');
    } finally {
      process.chdir(before);
    }
    assert.equal(fs.readdirSync(`${directory}/other`), []);
  }));

test.run();
