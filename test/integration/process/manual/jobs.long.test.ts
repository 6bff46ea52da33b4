/**
 * The tutorial on jobs: its pieces of JavaScript, as one program against three real
 * servers, print what the page shows.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { blocksOf } from '../code-blocks.ts';
import { node } from './example.ts';

const blocks = blocksOf('docs/tutorials/jobs.md');
const textOf = (wanted: string): string =>
  blocks.flatMap(({ language, text }) => (language === wanted ? [text] : [])).join('');

test('the program prints what the page shows, and its dead letter can be retried', async () => {
  assert.is(await node('--input-type=module', '--eval', textOf('js')), textOf('text'));
  const group = (verb: string) => node('bin/quorate.js', 'group', verb, 'todo', 'workers');
  assert.match(await group('dead'), /^1 +\S+ +2 +2 +Error: the warehouse is offline$/m);
  assert.is(await group('retry'), 'dead letters that are back in the queue: 1\n');
  assert.is(await group('dead'), 'no dead letters\n');
});

test.run();
