/**
 * Which commands free space, which add: row by row, every command there is.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CommandWeight } from '../../../../../src/service/state/command-format.ts';
import { noKeys, withTag } from '../../../../../src/service/state/commands/built-commands.ts';
import type { Command, StreamChange } from '../../../../../src/service/state/commands/commands.ts';
import type { KeyOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { weightOf } from '../../../../../src/service/state/formats.ts';
import { machineVersions } from '../../../../../src/service/state/versions.ts';
import { text } from '../../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

const tag: null = null;
const key = text('k');
const put = { op: 'put', key, value: key, lease: 0, prevKv: false } as const;
const deletion = { op: 'deleteRange', key, end: null, prevKv: true } as const;
const txn = (success: readonly KeyOp[], failure: readonly KeyOp[] = []) =>
  ({ op: 'txn', compares: [], success, failure }) as const;
const limits = { recordsMax: 1, bytesMax: null, ageMillisMax: null };
const change = (stream: string, of: StreamChange): Command => {
  return { op: 'changeStream', tag, stream, change: of };
};

const rows: readonly [string, Command, CommandWeight][] = [
  ['a session', { op: 'registerSession' }, 'frees'],
  ['the end of one', { op: 'closeSession', session: 1 }, 'frees'],
  ['an append', { op: 'append', tag, stream: 'here', records: [key] }, 'adds'],
  ['a trim', change('here', { kind: 'trim', beforeSeq: 9 }), 'frees'],
  ['a trim of nothing', change('nowhere', { kind: 'trim', beforeSeq: 9 }), 'frees'],
  ['retention', change('here', { kind: 'setRetention', ...limits }), 'frees'],
  ['a stream made by it', change('nowhere', { kind: 'setRetention', ...limits }), 'adds'],
  ['a seal', change('here', { kind: 'seal', view: null }), 'keeps'],
  ['a stream made by that', change('nowhere', { kind: 'seal', view: null }), 'adds'],
  ['a view', change('here', { kind: 'openView', after: 1 }), 'adds'],
  ['a put', { ...put, tag }, 'adds'],
  ['a deletion', { ...deletion, tag }, 'frees'],
  ['a compaction', { op: 'compactKeys', tag, revision: 3 }, 'frees'],
  ['deletions together', { ...txn([deletion], [txn([deletion])]), tag }, 'frees'],
  ['a put in a branch', { ...txn([deletion], [put]), tag }, 'adds'],
  ['a put deep within', { ...txn([txn([], [put])]), tag }, 'adds'],
  ['a lease', { op: 'grantLease', tag, lease: 0, ttlMillis: 1000 }, 'adds'],
  ['the end of a lease', { op: 'revokeLease', tag, lease: 1 }, 'frees'],
  ['keepalives', { op: 'renewLeases', leases: [1] }, 'keeps'],
  ['the time of leases', timeCheckpoint(1), 'keeps'],
  ['policy', { op: 'setPolicy', words: [], expectedIndex: null }, 'keeps'],
  ['a version', { op: 'raiseVersion', version: 2 }, 'keeps'],
  ['giving up', { op: 'giveUp' }, 'frees'],
  ['a comparison', { op: 'checkState' }, 'keeps'],
];

test('every command has its weight', () => {
  for (const [name, command, weight] of rows) {
    assert.is(
      weightOf(command, (stream) => stream === 'here'),
      weight,
      name,
    );
    assert.ok(machineVersions.neededBy(command) > 0);
  }
});

test('what holds the place of a rejected command in a session passes', () => {
  const filler = withTag(noKeys);
  assert.is(
    weightOf(filler, () => false),
    'frees',
  );
});

test.run();
