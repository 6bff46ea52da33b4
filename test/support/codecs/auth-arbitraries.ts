/**
 * Random commands, replies and rows of users and roles.
 */

import * as fc from 'fast-check';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import {
  type AuthChange,
  type AuthError,
  accesses,
  authErrorMessages,
  spaces,
} from '../../../src/service/state/commands/auth-commands.ts';
import type { Command, Reply } from '../../../src/service/state/commands/commands.ts';
import type { StateRow } from '../../../src/service/state/snapshots/state-rows.ts';
import { counter, line } from './basic-arbitraries.ts';

const is = <const Word>(...words: Word[]) => fc.constantFrom(...words);
const key = fc.uint8Array({ maxLength: 8 });
const range = fc.record(
  { key, end: fc.option(key), space: is(...spaces) },
  { requiredKeys: ['key', 'end'] },
);
const permission = fc
  .tuple(is(...accesses), range)
  .map(([access, names]) => ({ access, ...names }));
const hash = fc.string({ maxLength: 60 });
/** Who makes a request. */
export const caller = fc.record({ name: line, passwordIndex: counter });

const sessionCaller = fc.oneof(
  caller,
  caller.map((one) => ({ ...one, isHeldByServer: true })),
);

const limits = { requestsPerSecond: counter, storedBytes: counter, watches: counter };

const change: fc.Arbitrary<AuthChange> = fc.oneof(
  fc.record({ kind: is('enable'), tokenKey: key }),
  fc.record({ kind: is('disable') }),
  fc.record({ kind: is('newKey'), tokenKey: key }),
  fc.record({ kind: is('addUser'), user: line, hash: fc.option(hash) }),
  fc.record({ kind: is('deleteUser'), user: line }),
  fc.record({ kind: is('setLimits'), user: line, limits: fc.record(limits, { requiredKeys: [] }) }),
  fc.record({ kind: is('setPassword'), user: line, hash }),
  fc.record({ kind: is('grantRole', 'revokeRole'), user: line, role: line }),
  fc.record({ kind: is('addRole', 'deleteRole'), role: line }),
  fc.record({ kind: is('grantPermission'), role: line, permission }),
  fc.record({ kind: is('revokePermission'), role: line, range }),
);

/** Every command about users. */
export function authCommand(tag: fc.Arbitrary<SessionTag | null>): fc.Arbitrary<Command> {
  return fc.oneof(
    fc.record({ op: is('changeAuth'), tag, change }),
    fc.record({ op: is('registerCaller'), caller: sessionCaller }),
  );
}

/** Every reply about users. */
export const authReply: fc.Arbitrary<Reply> = fc.record({
  kind: is('authChanged'),
  error: is<AuthError | null>(null, ...(Object.keys(authErrorMessages) as AuthError[])),
  index: counter,
  term: counter,
});

/** Every row about users. */
export const authRow: fc.Arbitrary<StateRow> = fc.oneof(
  fc.record({ kind: is('auth'), revision: counter, tokenKey: fc.option(key) }),
  fc.record({ kind: is('role'), name: line }),
  permission.map((one) => ({ kind: 'permission', ...one }) as const),
  fc.record({ kind: is('user'), name: line, hash: fc.option(hash), passwordIndex: counter }),
  fc.record({ kind: is('userLimits'), ...limits }),
  fc.record({ kind: is('userRole'), name: line }),
  fc.record({ kind: is('caller'), caller: sessionCaller }),
);
