/**
 * Whether the log of a member has newer permissions than its machine.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Entry } from '../../../../../src/core/raft/types.ts';
import {
  PendingAuth,
  type PendingAuthDeps,
} from '../../../../../src/service/serving/users/pending-auth.ts';
import type { AuthChange } from '../../../../../src/service/state/commands/auth-commands.ts';
import { encodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';

const enable = { kind: 'enable', tokenKey: Uint8Array.of(1) } as const;
const deleteUser = { kind: 'deleteUser', user: 'ann' } as const;
const addUser = { kind: 'addUser', user: 'ann', hash: null } as const;
const lastIndex = 6;

interface Start {
  readonly changes?: Readonly<Record<number, AuthChange>>;
  readonly isOn?: boolean;
  /** Whether the data may be of 0.2.0, in a cluster with a secret. */
  readonly mayBeOld?: boolean;
  readonly joinIndex?: number;
}

/** A machine at entry 1. Entries 5 and 6 are in memory, and the disk gives one at a time. */
function start({ changes = {}, isOn = false, mayBeOld = false, joinIndex = 0 }: Start) {
  const entryAt = (index: number): Entry => {
    const change = changes[index];
    const data = encodeCommand(
      change ? { op: 'changeAuth', tag: null, change } : { op: 'registerSession' },
    );
    const place = { index, term: 1, timeMillis: 0 };
    return { ...place, kind: 'command', data, configuration: null, encoded: null };
  };
  const reads: (() => void)[] = [];
  const machine = { appliedIndex: 1, auth: { state: { tokenKey: isOn ? enable.tokenKey : null } } };
  const pending = new PendingAuth(joinIndex, {
    machine: machine as PendingAuthDeps['machine'],
    authUpgrade: { isPossible: mayBeOld, isDue: false },
    store: { read: (first, _last, _bytes, done) => reads.push(() => done(null, [entryAt(first)])) },
    recovered: { lastIndex, tail: [5, 6].map(entryAt) },
  });
  return { pending, machine, reads };
}

test('permissions are pending until the last change that matters is applied', () => {
  const rows: readonly (readonly [Start, number])[] = [
    [{}, 1],
    [{ changes: { 2: enable } }, 2],
    [{ changes: { 4: enable } }, 4],
    [{ changes: { 6: enable } }, 6],
    [{ changes: { 3: deleteUser } }, 1],
    [{ changes: { 2: deleteUser, 4: deleteUser }, isOn: true }, 4],
    [{ changes: { 3: deleteUser, 5: deleteUser }, isOn: true }, 5],
    [{ changes: { 3: addUser } }, 1],
    [{ changes: { 3: addUser }, mayBeOld: true }, 3],
    [{ joinIndex: lastIndex }, 1],
    [{ joinIndex: 9 }, 9],
  ];
  for (const [given, knownAt] of rows) {
    const { pending, machine, reads } = start(given);
    assert.ok(pending.isPending, 'the disk has not answered yet');
    while (reads.length > 0) reads.shift()?.();
    while (pending.isPending) machine.appliedIndex += 1;
    assert.is(machine.appliedIndex, knownAt, JSON.stringify(given));
  }
});

test.run();
