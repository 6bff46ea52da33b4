/**
 * Follows at the front, over trims: each record once, in order, none left out in silence.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type BatchCall, call } from '../../../../support/api/batch-line.ts';
import type { Message } from '../../../../support/api/grpc-client.ts';
import { Talker } from '../../../../support/api/talker.ts';

/** A cluster with a writer, and a batch at one of its servers. */
class Stage {
  readonly talker = new Talker({}, ['a:1']);
  readonly clock = this.talker.clock;
  readonly far = this.talker.far;
  readonly writer = this.talker.cluster.client();

  async append(count: number): Promise<void> {
    const records = Array.from({ length: count }, (_, i) => `r${i}`);
    await this.clock.until(this.writer.appendBatch(records));
  }

  async trim(beforeSeq: number): Promise<void> {
    await this.clock.until(this.writer.trim(beforeSeq));
  }

  async say(...calls: BatchCall[]): Promise<void> {
    this.talker.say(...calls);
    await this.clock.elapse(1);
  }

  /** What was told: sequences of records, the first kept of an answer without, codes of errors. */
  async reported(): Promise<(number | string)[]> {
    return (await this.talker.exchange()).flatMap(({ error, response }) => {
      if (error !== null) return [`${error.code} ${error.expected}`];
      const { records, firstSeq, nextSeq } = response;
      if (records === undefined) return ['status'];
      return records.length === 0
        ? [`at ${firstSeq} of ${nextSeq}`]
        : records.map(({ seq }: Message) => seq);
    });
  }
}

function follow(fromSeq: number, credit = 1_000_000): BatchCall {
  return call(7, 'follow', { fromSeq }, { credit });
}

test('a follow from 0 begins at the first record that is kept', async () => {
  const stage = new Stage();
  await stage.append(5);
  await stage.trim(4);
  await stage.say(follow(0));
  assert.equal(await stage.reported(), [4, 5]);
  await stage.append(1);
  assert.equal(await stage.reported(), [6]);
});

test('a follow from 0 of a stream without records is told where it stands', async () => {
  const stage = new Stage();
  await stage.say(follow(0));
  assert.equal(await stage.reported(), ['at 1 of 1']);
  await stage.append(3);
  assert.equal(await stage.reported(), [1, 2, 3]);
  const trimmed = new Stage();
  await trimmed.append(3);
  await trimmed.trim(4);
  await trimmed.say(follow(0));
  assert.equal(await trimmed.reported(), ['at 4 of 4']);
  await trimmed.append(1);
  assert.equal(await trimmed.reported(), [4]);
});

test('a follow below what is trimmed is rejected with the first that is kept', async () => {
  const stage = new Stage();
  await stage.append(5);
  await stage.trim(4);
  await stage.say(follow(3));
  assert.equal(await stage.reported(), ['TRIMMED 4']);
  await stage.say(follow(4));
  assert.equal(await stage.reported(), [4, 5]);
});

test('a follow that is overtaken by a trim fails: it leaves no record out in silence', async () => {
  const stage = new Stage();
  await stage.append(2);
  await stage.say(follow(1, 1));
  assert.equal(await stage.reported(), [1, 2]);
  await stage.append(3);
  await stage.trim(5);
  assert.equal(await stage.reported(), []);
  await stage.say({ id: 7, credit: 1000 });
  assert.equal(await stage.reported(), ['TRIMMED 5']);
});

test('a follow that began at 0 without a record is overtaken like any other', async () => {
  const stage = new Stage();
  await stage.reported();
  stage.far.space = 1;
  await stage.say(follow(0));
  assert.equal(await stage.reported(), ['at 1 of 1']);
  // Its replies do not leave, so nothing is read for it while records come and go.
  stage.far.space = 0;
  await stage.say(call(8, 'status'));
  await stage.append(5);
  await stage.trim(4);
  stage.far.drain();
  await stage.clock.elapse(1);
  assert.equal(await stage.reported(), ['status', 'TRIMMED 4']);
});

test('a follow that has caught up is not touched by a trim of what it has seen', async () => {
  const stage = new Stage();
  await stage.append(5);
  await stage.say(follow(1));
  assert.equal(await stage.reported(), [1, 2, 3, 4, 5]);
  await stage.trim(6);
  await stage.append(2);
  assert.equal(await stage.reported(), [6, 7]);
});

test('tail and streams come from the machine, and a tail of nothing is NOT_FOUND', async () => {
  const stage = new Stage();
  await stage.append(2);
  const [tail, none, streams] = await stage.talker.exchange(
    call(1, 'getStream', { stale: true }),
    call(2, 'getStream', { stream: 'none', stale: true }),
    call(3, 'listStreams', { limit: 10, stale: true }),
  );
  assert.is(tail?.response.nextSeq, 3);
  assert.is(none?.error?.code, 'NOT_FOUND');
  assert.equal(
    streams?.response.streams.map(({ name }: Message) => name),
    ['log'],
  );
});

test.run();
