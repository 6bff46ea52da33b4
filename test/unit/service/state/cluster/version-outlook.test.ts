/**
 * When a newer version of the machine may become active, and what people are told until then.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { versionOutlook, whyNotNewer } from '../../../../../src/core/machine/version-outlook.ts';

type Row = readonly [
  what: string,
  known: readonly (number | null)[],
  raiseTo: number | null,
  why: string | null,
];

/** Members a, b, c … that know these versions, where 2 is active. */
const rows: readonly Row[] = [
  ['all know what is active', [2, 2, 2], null, null],
  ['all know the next', [3, 3, 3], 3, null],
  ['one does not yet', [3, 2, 3], null, 'version 3 waits for b (has 2): upgrade or remove them'],
  [
    'one was never heard',
    [3, 3, null],
    null,
    'version 3 waits for c (no information): upgrade or remove them',
  ],
  ['nobody was heard', [null, null], null, null],
  [
    'some know more than others',
    [5, 3, 4],
    3,
    'version 5 waits for b (has 3), c (has 4): upgrade or remove them',
  ],
  ['one was set back', [2, 1, 2], null, null],
  ['a lone member', [9], 9, null],
];

for (const [what, known, raiseTo, why] of rows) {
  test(`version 2 in effect, ${what}`, () => {
    const members = known.map((newest, i) => ({ name: 'abcdef'[i] as string, newest }));
    const outlook = versionOutlook(2, members);
    assert.is(outlook.raiseTo, raiseTo);
    assert.is(whyNotNewer(outlook), why);
  });
}

test.run();
