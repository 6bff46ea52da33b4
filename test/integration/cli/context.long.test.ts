/**
 * The time limits of commands: five seconds unless said otherwise, and longer where a member is
 * taken out, since the leader may have to lead for a while first.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CommandContext } from '../../../src/service/cli/common/context.ts';
import type { CallOptions } from '../../../src/service/client/types/calls.ts';
import { CommandStage, closeStages } from '../../support/cli/command-stage.ts';
import { createTestServer } from '../../support/server/test-server.ts';

test('to take a member out waits longer than the leader takes to reject, unless told', async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-context-'));
  const server = await createTestServer({
    id: 'one',
    data: directory,
  });
  try {
    const targets = server.addresses;
    /** The time limits of the first two requests of a command. */
    const limitsOf = async (options: { timeout?: number }, patienceMillis?: number) => {
      const context = new CommandContext({ targets, ...options });
      await context.connect();
      await context.close();
      return [1, 2].map(() => context.limits(patienceMillis).timeoutMillis ?? 0);
    };
    const [usual = 0, usualLater] = await limitsOf({});
    const [given = 0, givenLater] = await limitsOf({ timeout: 1234 }, 30_000);
    assert.equal([usualLater, givenLater], [5000, 1234]);
    assert.ok(usual < 5000 && given <= 1234, 'the first request pays for connecting');
    assert.equal(await limitsOf({}, 30_000), [30_000, 30_000]);
  } finally {
    await server.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
});

test('members remove, leave, drain and undrain ask for that time', async () => {
  const stage = new CommandStage();
  const limits: unknown[] = [];
  const spy = async (_name: string, { timeoutMillis }: CallOptions) => {
    limits.push(timeoutMillis);
    return 'done';
  };
  Object.assign(stage.client, { removeMember: spy, leave: spy, drain: spy, undrain: spy });
  for (const verb of ['remove', 'leave', 'drain', 'undrain']) {
    await stage.command(`members ${verb} a`);
  }
  // The leader gives up after 20 s (`changeMillisMax`), with a reason.
  assert.equal(limits, [30_000, 30_000, 30_000, 30_000]);
});

test.after(closeStages);
test.run();
