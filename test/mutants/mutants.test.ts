/**
 * Checks the table of mutants: each patch still fits its file, and traps.md lists each
 * trap with its tests and mutants. `make mutants` checks that every mutant is killed.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mutants } from './mutants.ts';
import { patched } from './source-patch.ts';

const page = readFileSync('test/mutants/traps.md', 'utf8');

// A mutant quotes the source, so it must be updated whenever that line changes. This is worth it
// only for rules whose failure does lasting harm:
// - data is lost, duplicated or wrong, which includes stale reads, gaps in watches, and locks;
// - consensus or membership is unsafe, or stops for good;
// - someone gets past authentication or permissions.
// Wording, speed, limits, checks of arguments and preferences of placement need only a test. At the
// limit, delete the least important mutant, and keep its test.
test('there are at most 550 mutants', () => {
  assert.ok(mutants.length <= 550, `${mutants.length} mutants`);
});

test('every mutant has a name of its own', () => {
  const names = mutants.map(({ name }) => name);
  assert.is(new Set(names).size, names.length);
  for (const name of names) assert.match(name, /^[a-z]+(?:-[a-z]+)*$/);
});

test('every patch is in its file exactly once, and changes it', () => {
  for (const mutant of mutants) {
    const source = readFileSync(mutant.file, 'utf8');
    assert.is.not(patched(source, mutant), source, mutant.name);
  }
});

test('a patch that is not there, or there twice, is stale', () => {
  const patch = { file: 'x.ts', from: 'a', to: 'b' };
  assert.throws(() => patched('xyz', patch), /stale: found 0 times/);
  assert.throws(() => patched('a a', patch), /stale: found 2 times/);
});

test('every killer is a test that exists', () => {
  for (const { name, killer } of mutants) {
    const source = readFileSync(`test/${killer.file}`, 'utf8');
    const names = killer.file.endsWith('scenarios.test.ts') ? scenarioTitles() : source;
    assert.ok(names.includes(killer.test), `${name}: ${killer.test} in ${killer.file}`);
  }
});

function scenarioTitles(): string {
  const directory = 'test/unit/core/raft/scenarios';
  const lines = readdirSync(directory).map(
    (name) => `${name}: ${readFileSync(`${directory}/${name}`, 'utf8').split('\n')[0]?.slice(2)}`,
  );
  return lines.join('\n');
}

test('traps.md has a row for each of the 54 traps, with all mutants of the trap', () => {
  for (let trap = 1; trap <= 54; trap++) {
    const row = new RegExp(`^\\| ${trap} \\|.*$`, 'm').exec(page)?.[0] ?? '';
    assert.is.not(row, '', `trap ${trap}`);
    for (const { name, traps } of mutants) {
      if (traps?.includes(trap)) assert.ok(row.includes(`\`${name}\``), `trap ${trap}: ${name}`);
    }
  }
});

/** Numbers of traps in names of tests (rows of tables too), or in a scenario's title. */
function trapsIn(file: string): readonly number[] {
  const lines = readFileSync(`test/${file}`, 'utf8').split('\n');
  const named = file.endsWith('.txt')
    ? lines.slice(0, 1)
    : lines.filter((line) => !/^\s*(?:\/\/|\/?\*)/.test(line));
  const lists = named.join('\n').matchAll(/\btraps? (\d+(?:(?:, | and )\d+)*)/g);
  return [...lists].flatMap(([, list]) => (list as string).split(/, | and /).map(Number));
}

test('each trap has a test with its number, and a mutant', () => {
  const rows = [...page.matchAll(/^\| (\d+) \|.*\|$/gm)];
  assert.is(rows.length, 54);
  for (const [row, number] of rows) {
    const trap = Number(number);
    const files = [...row.matchAll(/`([\w./-]+\.(?:test\.ts|txt))`/g)].map((match) => match[1]!);
    assert.ok(
      files.some((file) => trapsIn(file).includes(trap)),
      `trap ${trap}: ${files}`,
    );
    const own = mutants.filter(({ traps, name }) => {
      return traps?.includes(trap) && row.includes(`\`${name}\``);
    });
    assert.ok(own.length > 0, `trap ${trap}: no mutant`);
  }
});

test('the tests and scenario files that traps.md names exist', () => {
  const named = [...page.matchAll(/`([\w./-]+\.(?:test\.ts|txt))`/g)].map((match) => match[1]!);
  assert.ok(named.length > 40, `${named.length} names`);
  for (const name of named) assert.ok(readFileSync(`test/${name}`, 'utf8').length > 0, name);
});

test.run();
