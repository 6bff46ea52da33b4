/**
 * Deadlines and retries for the store of backups, and for the processes that use it.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runSnapshotCommand } from '../../../../../../src/service/server/backup/commands.ts';
import type { ObjectStore } from '../../../../../../src/service/tools/backup/continuous/object-store.ts';
import { RetryingStore } from '../../../../../../src/service/tools/backup/continuous/retrying-store.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';

const reset = Object.assign(new Error('aborted'), { code: 'ECONNRESET' });
const never = () => new Promise<never>(() => {});
const faults = { 'breaks off': () => Promise.reject(reset), stalls: never };

function retrying(store: Partial<ObjectStore>) {
  const clock = new FakeClock();
  const until = <T>(work: Promise<T>): Promise<T> => clock.until(work, 3_600_000);
  const options = { location: 's3://b', clock };
  return { clock, until, store: new RetryingStore(store as ObjectStore, options) };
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

test('every call ends, although the store is silent', async () => {
  const { until, store } = retrying({ delete: never, get: never, put: never, create: never });
  const upload = store.put('a', () => Readable.from(['b']));
  const ends = [
    store.delete('a'),
    store.get('a'),
    store.readText('a'),
    store.create('a', ''),
    upload,
  ];
  const messages = await until(Promise.all(ends.map((end) => end.catch(({ message }) => message))));
  assert.equal(messages, Array(5).fill('s3://b: the store does not answer'));
  assert.ok(store.isHanging);
});

test('a call is repeated for as long as waiting may help', async () => {
  const reply = (httpStatusCode: number, name: string) => ({ name, $metadata: { httpStatusCode } });
  // The error, whether the store has worked, the seconds, and whether credentials are renewed.
  for (const [fields, hasWorked, seconds, isRenewed] of [
    [reply(503, 'SlowDown'), false, 60, false],
    [reply(429, 'TooManyRequests'), false, 60, false],
    [{ code: 'ECONNREFUSED' }, true, 60, true],
    [{ code: 'ECONNREFUSED' }, false, 10, true],
    [{ code: 'ESTALE' }, true, 60, true],
    [reply(400, 'ExpiredToken'), true, 60, true],
    [reply(403, 'InvalidAccessKeyId'), false, 0, true],
    [reply(403, 'AccessDenied'), true, 0, true],
    [reply(507, 'StorageFull'), true, 0, true],
    [{ code: 'ENOSPC' }, true, 0, true],
  ] as const) {
    let renewals = 0;
    const { clock, until, store } = retrying({
      create: async () => true,
      delete: () => Promise.reject(Object.assign(new Error('failed'), fields)),
      renew: () => renewals++,
    });
    if (hasWorked) await store.create('a', '');
    assert.match(await until(store.delete('a').then(String, String)), 's3://b: failed');
    const tens = Math.floor(clock.monotonicMillis() / 10_000);
    assert.equal([10 * tens, renewals > 0], [seconds, isRenewed], JSON.stringify(fields));
  }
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
