/**
 * Methods that browse the state, on a server that cannot read it now.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { call } from '../../../../support/api/batch-line.ts';
import { Talker } from '../../../../support/api/talker.ts';

test('no znode is reported as missing while a snapshot is installed', async () => {
  const talker = new Talker();
  Object.assign(talker.replica, { znodes: null });
  const [result] = await talker.exchange(
    call(1, 'getZnode', { path: Buffer.from('/'), stale: true }),
  );
  assert.is(result?.error?.code, 'STOPPING');
});

test.run();
