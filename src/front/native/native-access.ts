/**
 * Decides what clients of the native protocol may do while authentication is on. This protocol has
 * no login: a client is root, or it can only look at the members.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { ClientRequest } from '../../wire/client/client-messages.js';

/** What the access of a client depends on. */
export interface NativeAccess {
  readonly replica: ReplicaApi;
  readonly isRoot: boolean;
}

/** Requests that change nothing and show no data of clients. Servers ask each other for the status,
 * and an operator must be able to see why a cluster has no leader. */
const forAnyone: ReadonlySet<ClientRequest['type']> = new Set<ClientRequest['type']>([
  'status',
  'plan',
  'why',
  'history',
  'policy',
  // Without a secret the link contains no token.
  'consoleLink',
  // These have no effect without other requests.
  'seen',
  'credit',
  'cancel',
  'progress',
]);

const denied: ErrorInfo = {
  code: 'PERMISSION_DENIED',
  message:
    'authentication is on, so this client needs the secret of the cluster, which has none: ' +
    'give the cluster a secret, or log in with etcdctl or by gRPC',
};

/** Why a client may not make a request; null: it may. */
export function nativeDenial(
  { replica, isRoot }: NativeAccess,
  type: ClientRequest['type'],
): ErrorInfo | null {
  return isRoot || replica.auth?.state.tokenKey == null || forAnyone.has(type) ? null : denied;
}
