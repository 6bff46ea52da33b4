/**
 * Lets tests write changes of users as the machine has them.
 */

import type { Client } from '../../../src/service/client/client.ts';
import type { AuthChange } from '../../../src/service/state/commands/auth-commands.ts';

/** A change without a key for tokens, which the server makes. */
export type Change = Exclude<AuthChange, WithKey> | WithKey;

type WithKey = { readonly kind: 'enable' | 'newKey' };

/** Makes a change, within the time limit of the client. */
export function changeAuth(client: Client, change: Change, timeoutMillis?: number): Promise<void> {
  const request = { $case: change.kind, value: bodyOf(change) };
  return client.changeAuth(request as never, { timeoutMillis, signal: undefined });
}

function bodyOf(change: Change): unknown {
  if (change.kind === 'deleteUser') return change.user;
  if (change.kind === 'addRole' || change.kind === 'deleteRole') return change.role;
  return change.kind === 'revokePermission' ? { ...change, permission: change.range } : change;
}
