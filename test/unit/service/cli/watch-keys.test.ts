/**
 * `quorate watch` against a cluster in memory: what it prints, for people and as JSON, and how it
 * ends.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CommandStage, closeStages } from '../../../support/cli/command-stage.ts';

test.after(closeStages);

async function watched(args: string): Promise<string[]> {
  const stage = new CommandStage();
  const { client } = stage;
  await client.put('colour', 'red');
  await client.txn({
    do: [
      { put: 'colour', value: 'blue' },
      { put: 'colours', value: Uint8Array.of(255) },
    ],
  });
  await client.delete('colour');
  // Each watch of this file ends with a line about the last change, or about the remaining key.
  stage.heard = (text) => {
    if (/^4 {2}|"revision":4/m.test(text)) setImmediate(() => void client.close());
  };
  const lines = await stage.command(`watch ${args}`);
  return [...lines];
}

test('a watch prints a line for each change, until it is ended', async () => {
  const lines = await watched('colour --prefix --revision 1 --previous');
  assert.equal(lines, [
    '2  put  colour = red',
    '3  put  colour = blue  (before: red)',
    '3  put  colours = base64:/w==',
    '4  delete  colour  (before: blue)',
  ]);
});

test('as JSON it is a line for each revision', async () => {
  const lines = await watched('colour --revision 4 --previous --json');
  const numbers = { createRevision: 2, modRevision: 3, version: 2, lease: null };
  assert.equal(JSON.parse(lines[0] ?? ''), {
    revision: 4,
    events: [
      {
        type: 'delete',
        key: 'colour',
        value: '',
        createRevision: 0,
        modRevision: 4,
        version: 0,
        lease: null,
        previous: { key: 'colour', value: 'blue', ...numbers },
      },
    ],
  });
});

test('with --initial it first prints the current values', async () => {
  const lines = await watched('colour --prefix --initial');
  assert.equal(lines, ['4  put  colours = base64:/w==']);
});

test.run();
