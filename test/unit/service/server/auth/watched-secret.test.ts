/**
 * A server takes the keys of its secret file when they change, but not from a bad file.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  newSecretText,
  parseSecret,
} from '../../../../../src/core/transport/network/network-secret.ts';
import { watchSecret } from '../../../../../src/service/server/auth/watched-secret.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { eventually } from '../../../../support/process/eventually.ts';
import { withDirectory } from '../../../../support/server/with-directory.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

test('new keys are taken, but not from a file that is empty, missing or open to others', () =>
  withDirectory(async (directory) => {
    const [old, next, secretFile] = [newSecretText(), newSecretText(), `${directory}/secret.key`];
    const [secret, clock, log] = [parseSecret(old), new FakeClock(), new CollectedLog()];
    const write = (text: string, mode: number) => () => {
      fs.writeFileSync(secretFile, text);
      fs.chmodSync(secretFile, mode);
    };
    const used = { config: { secret, secretFile }, change: secret.change.bind(secret) };
    const timer = watchSecret(used, clock, log);
    for (const [step, keys, lines] of [
      [write(old, 0o600), old, 0],
      [write('', 0o600), old, 1],
      [() => fs.rmSync(secretFile), old, 2],
      [write(old + next, 0o644), old, 3],
      [write(old + next, 0o644), old, 3],
      [write(old + next, 0o600), old + next, 4],
      [write(next, 0o600), next, 5],
    ] as const) {
      step();
      clock.pass(1000);
      await eventually('the next read is due', async () => clock.delays.includes(1000));
      assert.equal([secret.ids, log.lines.length], [parseSecret(keys).ids, lines]);
    }
    timer.cancel();
    assert.is(clock.waiting, 0);
  }));

test.run();
