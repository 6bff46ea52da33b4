/**
 * Several signals as one, which leaves nothing behind on those that live on.
 */

import { getEventListeners } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { FirstAbort } from '../../../../../src/service/client/support/abort.ts';

test('the first of them aborts it, with its reason; later ones change nothing', () => {
  const [one, other] = [new AbortController(), new AbortController()];
  const first = new FirstAbort([one.signal, other.signal]);
  assert.not(first.signal.aborted);
  other.abort('other');
  one.abort('one');
  assert.is(first.signal.reason, 'other');
});

test('one that is aborted already aborts it at once', () => {
  const first = new FirstAbort([new AbortController().signal, AbortSignal.abort('before')]);
  assert.is(first.signal.reason, 'before');
});

test('stopped, it is on no signal any more', () => {
  const long = new AbortController();
  const first = new FirstAbort([long.signal]);
  assert.is(getEventListeners(long.signal, 'abort').length, 1);
  first.stop();
  assert.is(getEventListeners(long.signal, 'abort').length, 0);
  long.abort();
  assert.not(first.signal.aborted);
});

test.run();
