/**
 * The active policy: settings under the words of the log, checked as a whole, tolerant of words
 * that another version put there.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ActivePolicy } from '../../../../../src/core/cluster/membership/active-policy.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import type { PolicyState } from '../../../../../src/core/machine/core-rows.ts';

const base = { ...defaultPolicy, stabilisationMillis: 300 };

function active(text: string, settings = base): ActivePolicy {
  const words = text.split(' ').filter(Boolean);
  const state: PolicyState = {
    index: words.length === 0 ? 0 : 9,
    words: words.map((word) => {
      const [name = '', value = ''] = word.split('=');
      return { name, value };
    }),
  };
  return new ActivePolicy(settings, () => state);
}

test('what the log does not say, the settings do', () => {
  assert.equal(active('').policy, base);
  const { policy } = active('voters=3 dead-after=2s');
  assert.equal(policy, { ...base, votersWanted: 3, deadAfterMillis: 2000 });
});

test('a new policy holds from the moment the machine has it', () => {
  let state: PolicyState = { index: 0, words: [] };
  const policy = new ActivePolicy(base, () => state);
  assert.is(policy.policy.votersWanted, 5);
  state = { index: 4, words: [{ name: 'voters', value: '3' }] };
  assert.is(policy.policy.votersWanted, 3);
});

test('words of another version are skipped and told', () => {
  const policy = active('colour=blue voters=4x voters-in-zone=2');
  assert.equal(policy.policy, base);
  const reported = policy.report().settings.filter(({ from }) => from === 'ignored');
  assert.equal(
    reported.map(({ name, value }) => `${name}=${value}`),
    ['colour=blue', 'voters=4x', 'voters-in-zone=2'],
  );
});

test('the report says of each word where it comes from', () => {
  const { index, settings: words } = active('dead-after=2000ms').report();
  assert.is(index, 9);
  const rows = words.map(({ name, value, from }) => `${name}=${value} ${from}`);
  assert.ok(rows.includes('dead-after=2s log'), rows.join('; '));
  assert.ok(rows.includes('stabilisation=300ms default'));
  assert.ok(rows.includes('voters=5 default'));
  assert.not.ok(rows.some((row) => row.endsWith('ignored')));
});

test('words that do not fit these settings stand on the common ones, or are not followed', () => {
  const few = { ...base, votersWanted: 1, votersLeast: 1 };
  assert.is(active('least=3', few).policy.votersLeast, 3);
  assert.is(active('least=3', few).policy.votersWanted, 5);
  const odd = active('voters=1 least=7');
  assert.equal(odd.policy, base);
  assert.is(odd.report().settings.filter(({ from }) => from === 'ignored').length, 2);
});

const members = [
  { name: 's1', zone: 'b' },
  { name: 's2', zone: 'a' },
  { name: 's3', zone: 'a' },
  { name: 's4', zone: null },
];

const validated: readonly (readonly [string, string, string | RegExp])[] = [
  ['', 'voters=5 dead-after=10s', 'voters=5 dead-after=10s'],
  ['', ' voters=3  least=3 ', 'voters=3 least=3'],
  ['voters=3', 'voters=default', 'voters='],
  ['colour=blue', 'colour=default', 'colour='],
  ['', '', /at least one setting/],
  ['', 'voters', /like voters=5/],
  ['', 'voters=', /like voters=5/],
  ['', 'voters=4', /even/],
  ['', 'voters=9', /bounds/],
  ['', 'voters=5 voters=3', /set twice/],
  ['', 'colour=blue', /no policy setting/],
  ['', 'colour=default', /"colour"; there are voters/],
  ['', 'least=7', /least=7 is more than voters=5/],
  ['voters=7', 'least=7', 'least=7'],
  ['voters=7 least=7', 'voters=default', /least=7 is more than voters=5/],
  ['dead-after=1h', 'shrink-after=30m', /shorter than dead-after=1h/],
  ['', 'leader-zones=b,a leader-servers=s4', 'leader-zones=b,a leader-servers=s4'],
  ['leader-zones=a', 'leader-zones=none', 'leader-zones=none'],
  // A zone that has gone since does not prevent other changes.
  ['leader-zones=gone', 'voters=3', 'voters=3'],
  ['leader-zones=gone', 'leader-zones=default', 'leader-zones='],
];

for (const [before, text, expected] of validated) {
  test(`with "${before}" in effect, "${text}" is checked`, () => {
    const verdict = active(before).validate(text, members);
    if (typeof expected === 'string') {
      assert.ok(verdict.ok, verdict.ok ? '' : verdict.error);
      const words = verdict.ok ? verdict.settings : [];
      assert.is(words.map(({ name, value }) => `${name}=${value}`).join(' '), expected);
    } else {
      assert.not.ok(verdict.ok);
      assert.match(verdict.ok ? '' : verdict.error, expected);
      assert.not.match(verdict.ok ? '' : verdict.error, /\n/);
    }
  });
}

test('a zone or a server that the cluster does not have is rejected, with those it has', () => {
  const rows = [
    ['leader-zones=a,c', members, 'there is no zone "c"; there are a, b'],
    ['leader-zones=a', members.slice(3), 'there is no zone "a"; start servers with --zone'],
    ['leader-servers=s1,a', members, 'there is no member "a"; there are s1, s2, s3, s4'],
  ] as const;
  for (const [text, known, error] of rows) {
    assert.equal(active('').validate(text, known), { ok: false, error });
  }
});

test.run();
