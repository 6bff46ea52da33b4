/**
 * `members drain`, `undrain` and `can-stop`: what they ask, what they print, and the exit code that
 * scripts depend on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { exitCodes } from '../../../../src/service/cli/common/error-text.ts';
import { CommandStage, closeStages, runWith } from '../../../support/cli/command-stage.ts';

/** The exit code of a command line, and then its lines. */
async function outcomeOf(stage: CommandStage, line: string): Promise<readonly unknown[]> {
  let code: number | null = null;
  const lines = await stage.run(async () => {
    code = await runWith(stage.client, line);
  });
  return [code, ...lines];
}

test('each command sends its request, and prints the answer as text or as JSON', async () => {
  const stage = new CommandStage();
  const rows = [
    ['drain s2', { type: 'drain', name: 's2' }, { drained: 's2' }],
    ['undrain s2', { type: 'undrain', name: 's2' }, { undrained: 's2' }],
    ['can-stop s2 s3', { type: 'canStop', names: ['s2', 's3'], zone: '' }, { canStop: true }],
    ['can-stop --zone b', { type: 'canStop', names: [], zone: 'b' }, { canStop: true }],
    ['can-stop s2 --zone b', { type: 'canStop', names: ['s2'], zone: 'b' }, { canStop: true }],
  ] as const;
  for (const [line, request, json] of rows) {
    const message = `${request.type} by a:1`;
    assert.equal(await outcomeOf(stage, `members ${line}`), [exitCodes.done, message]);
    assert.equal(stage.cluster.operated.at(-1), request);
    const [printed = ''] = await stage.command(`members ${line} --json`);
    assert.equal(JSON.parse(printed), { ...json, message });
  }
});

test('can-stop prints why not, and its exit code says no, also with --json', async () => {
  const stage = new CommandStage();
  await stage.client.status();
  stage.cluster.whyNotStop = 'no majority';
  assert.equal(await outcomeOf(stage, 'members can-stop s2'), [exitCodes.rejected, 'no majority']);
  assert.equal(await outcomeOf(stage, 'members can-stop s2 --json'), [
    exitCodes.rejected,
    '{"canStop":false,"message":"no majority"}',
  ]);
});

test.after(closeStages);
test.run();
