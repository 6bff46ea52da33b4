/**
 * A sample of simulated worlds: seeds that once failed, and some others. None has a violation.
 */

// time limit: 900 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../soak.ts';
import { runBatch } from './batch.ts';
import { corpus, type SeedList } from './corpus.ts';
import { Marks, markNames } from './marks.ts';
import { replayCommand } from './replay.ts';

const seedsWanted = Number(process.env['SEEDS'] ?? 15);

const batch = { seconds: 60, servers: null, without: [] } as const;

/** The last seed of each of the last lists. */
function newest(lists: readonly SeedList[]): readonly SeedList[] {
  const used = lists.filter(({ seeds }) => seeds.length > 0);
  return used.slice(-5).map((list) => ({ ...list, seeds: list.seeds.slice(-1) }));
}

test(`${seedsWanted} seeds and the corpus: nothing breaks, all comes to rest`, async () => {
  const asked = Array.from({ length: seedsWanted }, (_, i) => 10_001 + i);
  const lists: readonly SeedList[] = [
    ...sample(newest(corpus()), corpus()),
    { seeds: asked, without: [] },
  ];
  const count = lists.reduce((sum, { seeds }) => sum + seeds.length, 0);
  const marks = new Marks();
  let committed = 0;
  let answers = 0;
  const runs = lists.map((list) => ({ ...batch, ...list }));
  const failures: string[] = [];
  await runBatch(runs, sample(1, 2), (result, { without }) => {
    const { seed, failure } = result;
    if (failure !== null)
      failures.push(`${failure}\n${replayCommand({ ...batch, seed, without })}`);
    marks.add(result.marks);
    committed += result.committed;
    answers += result.answers;
    return failures.length < 5;
  });
  assert.is(failures.length, 0, failures.join('\n'));
  // A run without any activity proves nothing.
  assert.ok(committed > count * 100, `${committed} entries committed`);
  assert.ok(answers > count * 100, `${answers} answers`);
  const seen = markNames.filter((mark) => marks.count(mark) > 0);
  assert.ok(seen.length >= 24, `only these rare events came: ${seen.join(', ')}`);
});

test.run();
