/**
 * The requests of a connection in read-only mode, whose server cannot reach the log.
 */

import { withIdentities } from '../../../service/state/zookeeper/acl.ts';
import { type Identity, zkError } from '../../../service/state/zookeeper/znode-commands.ts';
import type { Read, Write } from './requests.ts';

const notReadOnly: Read = { kind: 'known', error: zkError.notReadOnly };

/** Replaces a write or a `sync` by an immediate answer, for a connection in read-only mode. An
 * `auth` request adds its identities only to the connection. */
export function inReadOnlyMode(
  checked: Read | Write,
  connection: { identities: readonly Identity[] },
): Read {
  if (checked.kind === 'sync') return notReadOnly;
  if (checked.kind !== 'write') return checked;
  const { request, token } = checked;
  if (request.op === 'close') return { kind: 'known', error: zkError.none };
  if (request.op !== 'auth') return notReadOnly;
  const identities = withIdentities(connection.identities, request.identities);
  if (identities === null) return { kind: 'known', error: zkError.authFailed };
  connection.identities = identities;
  return { kind: 'known', error: zkError.none, ...(token && { token }) };
}
