/**
 * Watches in a batch: ids and limits, a client that takes nothing, progress, and the end of a
 * stream.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { WatchRequest } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import type { WatchListener } from '../../../../../src/service/serving/api.ts';
import { type BatchCall, call } from '../../../../support/api/batch-line.ts';
import { Talker } from '../../../../support/api/talker.ts';

const key = Buffer.from('k');

class Stage extends Talker {
  readonly writer = this.cluster.client();

  constructor() {
    super({ watchesMax: 3 }, ['a:1']);
  }

  async put(value: string): Promise<void> {
    await this.clock.until(this.writer.put('k', value));
  }

  /** Says something. @returns all that was told since the last time, in short. */
  async told(...calls: BatchCall[]): Promise<string[]> {
    return (await this.exchange(...calls)).flatMap(({ id, error, response }) => {
      if (error !== null) return `${id}: ${error.code}`;
      const { revision, changes } = response;
      // The first message confirms the request.
      if (revision === 0) return [];
      return `${id}: ${changes.length === 0 ? 'up to ' : ''}${revision}`;
    });
  }
}

function watch(id: number, more: Partial<WatchRequest> = {}, credit = 1_000_000): BatchCall {
  return call(id, 'watch', { key, fromRevision: 1, ...more }, { credit });
}

test('a watch has an id of its own, and there are no more than allowed', async () => {
  const stage = new Stage();
  await stage.put('1');
  const reported = await stage.told(watch(1), watch(1), watch(2), watch(3), watch(4));
  assert.equal(reported.sort(), ['1: 2', '1: BAD_REQUEST', '2: 2', '3: 2', '4: OVERLOADED']);
  assert.equal(await stage.told({ id: 2, cancel: true }, watch(5)), ['5: 2']);
  await stage.put('2');
  assert.equal((await stage.told()).sort(), ['1: 3', '3: 3', '5: 3']);
});

test('a change is sent to a client once, whatever the number of its watches', async () => {
  const stage = new Stage();
  await stage.told(watch(1), watch(2), watch(3));
  const before = stage.sentResults;
  await stage.put('1');
  assert.equal(await stage.told(), ['1: 2', '2: 2', '3: 2']);
  assert.is(stage.sentResults - before, 1);
  // What is not alike is told apart.
  await stage.told({ id: 2, cancel: true }, watch(4, { previous: true }));
  await stage.put('2');
  const results = await stage.exchange();
  const previous = results.map(
    ({ id, response }) => `${id}: ${response.changes[0].previous?.version}`,
  );
  assert.equal(previous.sort(), ['1: undefined', '3: undefined', '4: 1']);
});

test('a client that takes nothing costs nothing, and then is told all', async () => {
  const stage = new Stage();
  assert.equal(await stage.told(watch(1), watch(2, {}, 1)), []);
  stage.far.space = 0;
  for (const value of ['1', '2', '3']) await stage.put(value);
  assert.equal(await stage.told(), []);
  stage.far.drain();
  assert.equal((await stage.told()).sort(), ['1: 2', '1: 3', '1: 4', '2: 2']);
  assert.equal(await stage.told({ id: 2, credit: 1000 }), ['2: 3', '2: 4']);
});

test('progress is reported to a watch that has all changes, and to no other', async () => {
  const stage = new Stage();
  const often = { progressMillis: 100 };
  await stage.told(watch(1, often), watch(2, often, 1), watch(3));
  for (const value of ['1', '2']) await stage.put(value);
  await stage.told();
  await stage.clock.elapse(100);
  assert.equal(await stage.told(), ['1: up to 3']);
  assert.equal(await stage.told({ id: 2, credit: 1000 }), ['2: 3']);
  await stage.clock.elapse(100);
  assert.equal(await stage.told(), ['1: up to 3', '2: up to 3']);
});

test('no progress is reported to a watch that is behind, ahead, or within a revision', async () => {
  const stage = new Stage();
  const listeners: WatchListener[] = [];
  const { watches } = stage.replica;
  let behind = [1];
  stage.replica.watches = (listener) => {
    listeners.push(listener);
    return Object.assign(watches(listener), { progress: () => ({ revision: 5, behind }) });
  };
  const often = { progressMillis: 100 };
  await stage.told(watch(1, often), watch(2, { ...often, fromRevision: 7 }), watch(3, often));
  const afterTimer = async (): Promise<string[]> => {
    await stage.clock.elapse(100);
    return stage.told();
  };
  assert.equal(await afterTimer(), ['3: up to 5']);
  behind = [];
  const pair = { key, value: key, createRevision: 6, modRevision: 6, version: 1, lease: 0 };
  listeners[0]?.reported(3, { revision: 6, rows: [{ kind: 'put', pair }], more: true });
  assert.equal(await afterTimer(), ['3: 6', '1: up to 5']);
});

test('with its stream a watch has ended', async () => {
  const stage = new Stage();
  await stage.told(watch(1));
  const { keyChanges } = stage.cluster.machine;
  stage.far.end('connection reset');
  await stage.clock.elapse(10);
  for (let i = 0; i < 3; i++) await stage.put(`${i}`);
  await stage.clock.until(stage.writer.compact(4));
  stage.cluster.machine.sweep();
  assert.is(keyChanges.sweptRevision, 4, 'nothing is kept for a watch that is gone');
});

test.run();
