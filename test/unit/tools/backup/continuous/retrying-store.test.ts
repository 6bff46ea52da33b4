/**
 * Deadlines and retries for the store of backups, and for the processes that use it.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runSnapshotCommand } from '../../../../../src/server/backup/commands.js';
import type { ObjectStore } from '../../../../../src/tools/backup/continuous/object-store.js';
import { RetryingStore } from '../../../../../src/tools/backup/continuous/retrying-store.js';
import { VirtualClock } from '../../../../support/client/virtual-clock.js';

const reset = Object.assign(new Error('aborted'), { code: 'ECONNRESET' });
const never = () => new Promise<never>(() => {});
const faults = { 'breaks off': () => Promise.reject(reset), stalls: never };

function retrying(store: Partial<ObjectStore>) {
  const clock = new VirtualClock();
  const until = <T>(work: Promise<T>): Promise<T> => clock.until(work, 3_600_000);
  return { until, store: new RetryingStore(store as ObjectStore, 's3://b', clock) };
}

for (const [what, fault] of Object.entries(faults)) {
  test(`a download or a list that ${what} after each item continues there`, async () => {
    const letters = [...'abcdefgh'];
    async function* from(at: number): AsyncGenerator<string> {
      if (at === letters.length) return;
      yield letters[at] as string;
      await new Promise(setImmediate);
      await fault();
    }
    const { until, store } = retrying({
      get: async (_name, at = 0) => Readable.from(from(at), { objectMode: false }),
      list: (_folder, after) => from(letters.indexOf(after) + 1),
    });
    assert.is(await until(text((await store.get('file')) as Readable)), 'abcdefgh');
    assert.is(await until(text(store.list('', ''))), 'abcdefgh');
  });
}

test('every operation ends, and only an error of the network is repeated', async () => {
  let attempts = 0;
  const counted = (fault: () => Promise<never>) => (): Promise<never> => {
    attempts += 1;
    return fault();
  };
  const denied = () => Promise.reject(new Error('Access Denied'));
  const { until, store } = retrying({ delete: counted(never), get: counted(denied), put: never });
  const ends = [store.delete('a'), store.get('a'), store.put('a', Readable.from(['b']))];
  const messages = await until(Promise.all(ends.map((end) => end.catch(({ message }) => message))));
  const silence = 's3://b: the store does not answer';
  assert.equal([messages, attempts], [[silence, 's3://b: Access Denied', silence], 5]);
});

test('a process that makes no progress is killed', async () => {
  const silent = createServer(() => {}).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const { port } = silent.address() as { port: number };
  const args = ['save', '-', '--timeout', '60', '--targets', `127.0.0.1:${port}`];
  const saving = runSnapshotCommand(args, { printed: () => {}, silentSecondsMax: 1 });
  const outcome = String(await saving.catch(String));
  assert.match(outcome, 'quorate snapshot save made no progress for 1 s');
  silent.close();
});

test.run();
