/**
 * The guide to testing applications: its pieces of JavaScript are one file of tests, which passes,
 * and which finds the mistakes that the guide says it finds.
 */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { blocksOf } from '../code-blocks.ts';

const program = blocksOf('docs/guides/testing-applications.md')
  .flatMap(({ language, text }) => (language === 'js' ? [text] : []))
  .join('');

/** The results of the tests in a program, in the form of TAP. */
async function resultsOf(source: string): Promise<string[]> {
  const words = ['--test-reporter=tap', '--input-type=module', '--eval', source];
  const running = promisify(execFile)(process.execPath, words, { timeout: 60_000 });
  const { stdout } = await running.catch((failed: { stdout: string }) => failed);
  return stdout.match(/^(?:not )?ok(?= \d)/gm) ?? [];
}

test('the tests of the guide pass', async () => {
  assert.equal(await resultsOf(program), ['ok', 'ok', 'ok', 'ok']);
});

test('only the test with a reload finds a forgotten put', async () => {
  const forgetful = program.replace("storage.put('items', cart.items);", '');
  assert.equal(await resultsOf(forgetful), ['ok', 'ok', 'not ok', 'ok']);
});

test.run();
