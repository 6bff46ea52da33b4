/**
 * The id by which servers know that they share a machine, and the setting that overrides it.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { detectHostId } from '../../../src/service/server/host-id.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';

/** The id of a machine with this name. @param bootId null: it is not Linux */
function idOf(name: string, bootId: string | null): string {
  const { hostname } = os;
  const { readFileSync } = fs;
  const read = (file: string): string => {
    if (bootId === null || file !== '/proc/sys/kernel/random/boot_id') throw new Error('ENOENT');
    return bootId;
  };
  Object.assign(os, { hostname: () => name });
  Object.assign(fs, { readFileSync: read });
  syncBuiltinESMExports();
  try {
    return detectHostId();
  } finally {
    Object.assign(os, { hostname });
    Object.assign(fs, { readFileSync });
    syncBuiltinESMExports();
  }
}

test('containers of one machine have one id, and clones of an image do not', () => {
  assert.is(idOf('container1', 'boot1\n'), idOf('container2', 'boot1\n'));
  assert.is.not(idOf('clone', 'boot1\n'), idOf('clone', 'boot2\n'));
});

test('without a boot id the name of the host counts, and any name gives a short id', () => {
  assert.is(idOf('a', null), idOf('a', null));
  assert.is.not(idOf('a', null), idOf('b', null));
  assert.match(idOf('ä\n'.repeat(200), null), /^[0-9a-f]{12}$/);
});

test('a server reports the detected id, unless it was given one', async () => {
  for (const options of [{}, { hostId: 'rack-3' }]) {
    await using stage = await ConsoleStage.start(options);
    const { members } = await stage.client.status();
    assert.is(members[0]?.host, options.hostId ?? detectHostId());
  }
});

test.run();
