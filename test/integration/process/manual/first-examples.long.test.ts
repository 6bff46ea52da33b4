/**
 * The pages on a fleet's features each begin with a program. Against three real servers, it prints
 * what the page shows below it, and ends by itself.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { blocksOf } from '../code-blocks.ts';
import { node } from './example.ts';

const pages = [
  'guides/fleet.md',
  'reference/entities.md',
  'reference/members.md',
  'reference/shards.md',
  'reference/machines.md',
];

for (const page of pages) {
  test(`the first example of ${page} prints what the page shows`, async () => {
    const [program, shown] = blocksOf(`docs/${page}`);
    assert.equal([program?.language, shown?.language], ['js', 'text']);
    assert.is(await node('--input-type=module', '--eval', program?.text ?? ''), shown?.text);
  });
}

test.run();
