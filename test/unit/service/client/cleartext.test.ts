/**
 * A client with a login uses no connection that the network could read.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClientStream } from '../../../../src/core/transport/transport.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import type { ConnectOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';

/** Whether `connect` uses a stream whose server is on another machine, and has proved nothing. */
async function usesExposedStream(options: ConnectOptions): Promise<boolean> {
  const used = new AbortController();
  const nothing = (): void => undefined;
  const stream: ClientStream = {
    ...{ clientId: '', isPrivate: false, silentMillis: 0, receivedBytes: 0 },
    ...{ send: () => true, onDrain: nothing, onClose: nothing, close: nothing },
    onFrames: () => queueMicrotask(() => used.abort()),
  };
  const dialer = () => ({ dial: async () => stream, stop: async () => undefined });
  const server = { addresses: ['10.0.0.1:5555'], dialer };
  const connected = connect({ ...options, server, signal: used.signal });
  await connected.catch(nothing);
  if (used.signal.aborted) return true;
  assert.match((await errorOf(connected)).message, /^10.0.0.1:5555: the login was not sent/);
  return false;
}

test('a login is not sent to a server that has proved nothing, unless allowed', async () => {
  assert.ok(await usesExposedStream({}));
  for (const login of [{ user: 'ann', password: 'x' }, { token: 'x' }]) {
    assert.not(await usesExposedStream(login));
    assert.ok(await usesExposedStream({ ...login, cleartextPasswords: true }));
  }
});

test.run();
