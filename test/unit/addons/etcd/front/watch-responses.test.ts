/**
 * How the past revisions of etcd's watches are joined into responses.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WatchResponses } from '../../../../../src/addons/etcd/front/watch-responses.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A response of a watch with one event for each revision. */
function responseOf(watch_id: number, ...revisions: number[]) {
  const events = revisions.map((mod_revision) => ({ kv: { mod_revision } }));
  return { header: { revision: Math.max(...revisions) }, watch_id, events };
}

test('past revisions are joined for each watch, and no later response overtakes them', () => {
  const [clock, sent] = [new FakeClock(), [] as object[]];
  const call = { send: (response: object) => sent.push(response) };
  const responses = new WatchResponses(call as never, clock, () => undefined);
  for (const revision of [2, 3]) for (const id of [1, 2]) responses.join(responseOf(id, revision));
  responses.send(responseOf(1, 4));
  responses.join(responseOf(2, 4));
  assert.equal(sent.splice(0), [responseOf(1, 2, 3), responseOf(2, 2, 3), responseOf(1, 4)]);
  clock.settle();
  assert.equal(sent, [responseOf(2, 4)]);
});

test.run();
