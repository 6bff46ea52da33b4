/**
 * Many follows of one client: they read in turns, and each is told all.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { call } from '../../../../support/api/batch-line.ts';
import { Talker } from '../../../../support/api/talker.ts';

const follow = (id: number) => call(id, 'follow', { fromSeq: 1 });

test('a thousand follows read in turns, and each is told all', async () => {
  const talker = new Talker();
  talker.say(talker.append(1, ...Array(3).fill('r')));
  await talker.settle();
  let reading = 0;
  let most = 0;
  talker.cluster.readError = () => {
    // What is asked in one turn is answered in the next.
    if (reading === 0) {
      talker.clock.afterTurn(() => {
        reading = 0;
      });
    }
    reading += 1;
    most = Math.max(most, reading);
    return null;
  };
  talker.say(...Array.from({ length: 1000 }, (_, at) => follow(at + 2)));
  await talker.settle();
  assert.is(talker.seqs().length, 3000);
  assert.is(most, 16, 'so many read at once');
  talker.say(talker.append(2000, 'later'));
  await talker.settle();
  assert.is(talker.seqs().length, 4000);
});

test('one that is cancelled while it waits for its turn keeps nobody waiting', async () => {
  const talker = new Talker();
  talker.say(talker.append(1, 'r'));
  await talker.settle();
  const ids = Array.from({ length: 60 }, (_, at) => at + 2);
  talker.say(
    ...ids.map(follow),
    ...ids.filter((id) => id % 3 > 0).map((id) => ({ id, cancel: true })),
  );
  await talker.settle();
  const reported = talker.results.filter(({ response }) => response.records).map(({ id }) => id);
  assert.equal(
    reported,
    ids.filter((id) => id % 3 === 0),
  );
});

test('a key that no record can have is rejected', async () => {
  const talker = new Talker();
  const request = { stream: 's', key: 'é'.repeat(128) };
  const results = await talker.exchange(call(1, 'read', request), call(2, 'follow', request));
  assert.equal(
    results.map(({ error }) => error?.message),
    Array(2).fill('key has at most 255 bytes'),
  );
});

test.run();
