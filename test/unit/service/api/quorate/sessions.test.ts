/**
 * Writes in a session of Batch: repeats, skips, and stored replies that do not fit their call.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rootClient } from '../../../../support/api/api-front.ts';
import { type BatchCall, call, type Result } from '../../../../support/api/batch-line.ts';
import { Talker } from '../../../../support/api/talker.ts';

const key = Buffer.from('k');
const consumer = { stream: 'log', group: 'g', lease: '1' };

/** What became of a write, in short. */
function fateOf({ error, isApplied, isSkipped }: Result): string {
  return `${isSkipped ? 'skipped' : (error?.code ?? 'ok')}${isApplied ? '' : ', not applied'}`;
}

async function fates(talker: Talker, ...calls: BatchCall[]): Promise<string[]> {
  return (await talker.exchange(...calls)).map(fateOf);
}

test('a repeat gets the response of the first copy, also on another stream', async () => {
  const talker = new Talker();
  const write = talker.append(1, 'x');
  const [first, again] = await talker.exchange(write, write);
  const other = talker.anotherClient(write);
  await talker.settle();
  assert.equal([first?.isApplied, first?.response.firstSeq], [true, 1]);
  assert.equal([again, ...other.results], [first, first]);
  assert.equal(talker.cluster.texts(), ['x']);
});

test('a write behind a gap is not applied, and is told which number is next', async () => {
  const talker = new Talker();
  const [first, second] = [talker.append(1, 'x'), talker.append(2, 'y')];
  const [early] = await talker.exchange(second);
  assert.equal([fateOf(early as Result), early?.error?.expected], ['OUT_OF_ORDER, not applied', 1]);
  assert.equal(await fates(talker, first, second), ['ok', 'ok']);
  assert.equal(talker.cluster.texts(), ['x', 'y']);
});

test('a skip uses up its number and writes nothing, whatever its request', async () => {
  const talker = new Talker();
  const [first, second] = [talker.append(1, 'x'), talker.append(2, 'y')];
  const unreadable = { ...second, request: Uint8Array.of(255, 255) };
  const skips = [first, unreadable].map((write) => ({ ...write, skip: true }));
  assert.equal(await fates(talker, ...skips, talker.append(3, 'z')), ['skipped', 'skipped', 'ok']);
  // A copy that comes late must not be applied, nor seem to be.
  assert.equal(await fates(talker, first, ...skips), ['BAD_REQUEST', 'skipped', 'skipped']);
  assert.equal(talker.cluster.texts(), ['z']);
});

test('a skip after a copy was applied gets the result of that copy', async () => {
  const talker = new Talker();
  const writes = [
    talker.append(1, 'x'),
    talker.inSession(call(2, 'put', { key, sequential: true })),
    talker.inSession(call(3, 'put', { key, expectModRevision: 9 })),
    talker.inSession(call(4, 'put', { key, keepValue: true })),
  ];
  const results = await talker.exchange(...writes);
  assert.equal(results.map(fateOf), ['ok', 'ok', 'CONFLICT', 'NOT_FOUND']);
  assert.equal(await talker.exchange(...writes.map((one) => ({ ...one, skip: true }))), results);
});

test('a repeat or a skip with another method fails, and writes nothing', async () => {
  const talker = new Talker();
  const writes = [
    call(1, 'grantLease', { lease: '1' }),
    call(2, 'append', { records: [key] }),
    call(3, 'put', { key, value: Buffer.from('1') }),
    call(4, 'add', { key, amount: -2 }),
    call(5, 'delete', { key }),
    call(6, 'consume', { ...consumer, createAt: 1 }),
    call(7, 'deleteGroup', consumer),
    call(8, 'setRetention', consumer),
    call(9, 'compact', { revision: 2 }),
    call(10, 'changeAuth', { change: { $case: 'addRole', value: 'r' } }),
    call(11, 'deleteStream', consumer),
    call(12, 'revokeLease', { lease: '1' }),
  ].map((write) => talker.inSession(write));
  assert.equal(await fates(talker, ...writes), Array(writes.length).fill('ok'));
  const { revision } = talker.cluster.machine;
  // The stored replies of these have the same kinds as those of two others.
  const alike = [call(6, 'acknowledge', consumer), call(6, 'retry', consumer), call(0, 'txn')];
  for (const { id, session, sequence, acknowledgedBelow } of writes) {
    for (const other of [...writes, ...alike].filter((each) => each.id !== id)) {
      const repeat = { ...other, id: 1, session, sequence, acknowledgedBelow };
      const got = await fates(talker, repeat, { ...repeat, skip: true });
      assert.equal(got, ['BAD_REQUEST', 'BAD_REQUEST'], `${other.method} for write ${id}`);
    }
  }
  assert.is(talker.cluster.machine.revision, revision);
});

test('a write in a session that is closed is not applied', async () => {
  const talker = new Talker();
  await talker.exchange(call(1, 'closeSession', { session: talker.session }));
  assert.equal(await fates(talker, talker.append(2, 'x')), ['SESSION_EXPIRED, not applied']);
  assert.equal(talker.cluster.texts(), []);
});

test('a client can neither use nor close the session that a server holds for it', async () => {
  const talker = new Talker({}, undefined, { ...rootClient, isRoot: false });
  const [first] = await talker.exchange(call(1, 'put', { key }));
  // The entry before its first write has opened it.
  const session = first?.response.index - 1;
  const attacks = [
    call(2, 'grantLease', {}, { session, sequence: 2 }),
    call(3, 'put', { key }, { session, sequence: 1, skip: true }),
    call(4, 'closeSession', { session }),
  ];
  assert.is(talker.cluster.machine.sessions.callerOf(session)?.name, '');
  assert.equal(await fates(talker, ...attacks), Array(3).fill('SESSION_EXPIRED, not applied'));
  const [second] = await talker.exchange(call(5, 'put', { key }));
  assert.is(second?.response.version, 2);
});

test.run();
