/**
 * A permission that no request needs is refused.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  rangeOfNames,
  validateAccess,
} from '../../../../../src/service/state/commands/permission-names.ts';

test('a permission must allow something', () => {
  const rows = [
    ['keys', 'a', 'read write readWrite'],
    ['groups', 'workers', 'write readWrite'],
    ['groups', '*', 'write readWrite'],
    ['actions', 'metrics', 'read readWrite'],
    ['actions', 'members', 'write readWrite'],
    ['actions', 'storage', 'read write readWrite'],
    ['actions', 'me*', 'read write readWrite'],
    ['actions', 'p*', 'write readWrite'],
    ['actions', '*', 'read write readWrite'],
    ['actions', 'me', ''],
  ] as const;
  for (const [on, name, expected] of rows) {
    const isPrefix = name.endsWith('*');
    const range = rangeOfNames({ on, name: Buffer.from(name.replace('*', '')), isPrefix });
    const valid = (['read', 'write', 'readWrite'] as const).filter(
      (access) => validateAccess({ ...range, access }) === null,
    );
    assert.is(valid.join(' '), expected, `${on} ${name}`);
  }
});

test.run();
