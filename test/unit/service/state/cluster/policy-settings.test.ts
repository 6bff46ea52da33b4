/**
 * The operator's policy in the machine: words by name, whatever they mean.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PolicySetting } from '../../../../../src/core/machine/core-commands.ts';
import {
  policySettingsMax,
  validatePolicySettings,
} from '../../../../../src/core/machine/policy-settings.ts';
import { Bench, outcome } from '../../../../support/state/fixtures.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';

function set(bench: Bench, text: string, expectedIndex: number | null = null): string {
  return outcome(bench.apply({ op: 'setPolicy', words: wordsOf(text), expectedIndex }));
}

function wordsOf(text: string): PolicySetting[] {
  return text.split(' ').map((word) => {
    const [name = '', value = ''] = word.split('=');
    return { name, value };
  });
}

function reported(bench: Bench): string {
  const { index, words } = bench.machine.policy();
  return [index, ...words.map(({ name, value }) => `${name}=${value}`)].join(' ');
}

test('words are set one by one, and one without a value is taken back', () => {
  const bench = new Bench();
  assert.is(reported(bench), '0');
  assert.is(set(bench, 'voters=5 dead-after=10s'), 'policySet');
  assert.is(reported(bench), '2 dead-after=10s voters=5');
  set(bench, 'voters=3');
  assert.is(reported(bench), '3 dead-after=10s voters=3');
  set(bench, 'dead-after=');
  assert.is(reported(bench), '4 voters=3');
});

test('a word that nobody knows yet is kept as it is', () => {
  const bench = new Bench();
  assert.is(set(bench, 'colour-of-voters=blue/5'), 'policySet');
  assert.is(reported(bench), '2 colour-of-voters=blue/5');
});

test('a policy that was checked against another is rejected, and changes nothing', () => {
  const bench = new Bench();
  assert.is(set(bench, 'voters=5', 0), 'policySet');
  assert.is(set(bench, 'voters=3', 0), 'CONFLICT');
  assert.is(set(bench, 'voters=3', 9), 'CONFLICT');
  assert.is(reported(bench), '2 voters=5');
  assert.is(set(bench, 'voters=3', 2), 'policySet');
  // Where the state did not change, its object is the same: readers look at that.
  const before = bench.machine.policy();
  set(bench, 'Voters=3');
  assert.is(bench.machine.policy(), before);
});

const bad: readonly (readonly [string, readonly PolicySetting[]])[] = [
  ['none at all', []],
  ['a name that is no word', [{ name: 'Voters', value: '5' }]],
  ['no name', [{ name: '', value: '5' }]],
  ['a long name', [{ name: 'a'.repeat(65), value: '5' }]],
  ['a value with a space', [{ name: 'a', value: '5 6' }]],
  ['a value with a control character', [{ name: 'a', value: '5\n' }]],
  ['a value beyond ASCII', [{ name: 'a', value: 'é' }]],
  ['a long value', [{ name: 'a', value: '5'.repeat(129) }]],
  ['one word twice', wordsOf('a=1 a=2')],
  ['too many', Array.from({ length: 65 }, (_, i) => ({ name: `a${i}`, value: '1' }))],
];

for (const [what, words] of bad) {
  test(`rejected on every replica alike: ${what}`, () => {
    const bench = new Bench();
    const reply = bench.apply({ op: 'setPolicy', words, expectedIndex: null });
    assert.is(outcome(reply), 'BAD_REQUEST');
    assert.is(reported(bench), '0');
    assert.is(typeof validatePolicySettings(words), 'string');
  });
}

test('the whole stays within its bound, however it grew', () => {
  const bench = new Bench();
  for (let i = 0; i < policySettingsMax; i++) assert.is(set(bench, `word-${i}=1`), 'policySet');
  assert.is(set(bench, 'one-more=1'), 'BAD_REQUEST');
  assert.is(set(bench, 'word-0= one-more=1'), 'policySet');
  assert.is(bench.machine.policy().words.length, policySettingsMax);
});

test('the policy is part of the state: other words, another digest', () => {
  const hashes = ['voters=5', 'voters=3', 'voters=5 least=3', 'least=3'].map((text) => {
    const bench = new Bench();
    set(bench, text);
    return stateHash(bench.machine);
  });
  assert.is(new Set(hashes).size, hashes.length);
  const one = new Bench();
  const other = new Bench();
  set(one, 'a=1 b=2');
  set(other, 'b=2 a=1');
  assert.is(stateHash(one.machine), stateHash(other.machine));
});

test.run();
