/**
 * An older backup is restored while a program watches keys and follows a stream. The program has
 * seen changes that are now lost, so it must get an error, and not go on with a wrong copy.
 */

// Left to the soak, because client/clusters covers this with a cluster in memory.
// time limit: 240 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { quorate } from '../../../support/process/commands.ts';
import { Servers, within } from '../../../support/process/servers.ts';

/** The error code of the next step, or the item that it gives. */
function nextOf(reader: AsyncIterator<unknown>): Promise<unknown> {
  return reader.next().catch(({ code }: QuorateError) => code);
}

/** The codes with which a watch and a follow end, after a restore with these flags. */
async function endsAfterRestore(flags: readonly string[]): Promise<readonly unknown[]> {
  const servers = await Servers.cluster(1);
  try {
    const server = servers.byName('server1');
    const client = await servers.client();
    await client.put('a/1', 'saved');
    await client.append('saved');
    const backup = `${servers.directory}/backup`;
    const saved = await quorate(['snapshot', 'save', backup, '-t', server.address]);
    assert.is(saved.code, 0, saved.err);
    const { revision } = await client.put('a/1', 'lost');
    const { seq } = await client.append('lost');
    const [watch, follow] = [
      client.watch({ prefix: 'a/', revision }),
      client.follow({ from: seq }),
    ];
    assert.is((await watch.next()).value?.events.length, 1);
    assert.is((await follow.next()).value?.seq, seq);
    const ends = Promise.all([nextOf(watch), nextOf(follow)]);

    await server.stop();
    fs.rmSync(server.data, { recursive: true });
    const restore = ['snapshot', 'restore', backup, '--data', server.data, '--id', server.name];
    const restored = await quorate([...restore, ...flags]);
    assert.is(restored.code, 0, restored.err);
    await servers.start(server);
    // The new history passes the positions of both readers.
    const other = await servers.client();
    for (const value of ['new', 'newer', 'newest']) {
      await other.put('a/2', value);
      await other.append(value);
    }
    return await within(60_000, 'the errors', ends);
  } finally {
    await servers.stopAll();
  }
}

test('after a restore with --replace, readers hear that changes are lost', async () => {
  assert.equal(await endsAfterRestore(['--replace']), ['COMPACTED', 'TRIMMED']);
});

test('after a restore as a copy, readers hear that it is another cluster', async () => {
  assert.equal(await endsAfterRestore([]), ['WRONG_CLUSTER', 'WRONG_CLUSTER']);
});

test.run();
