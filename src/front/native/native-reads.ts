/**
 * Answers the reads of the native protocol from a replica.
 */

import { unreachable } from '../../base/assert.js';
import { type AuthState, authReport } from '../../machine/commands/auth-commands.js';
import type { StreamState } from '../../machine/commands/commands.js';
import type { GroupState } from '../../machine/commands/group-commands.js';
import type {
  KeysRead,
  LeasesListed,
  Outcome,
  RecordsRead,
  ReplicaApi,
  StreamsListed,
} from '../../replica/api.js';
import type { ClientReply, LeaseStatus, ReadRequest } from '../../wire/client/client-messages.js';
import { noKeys } from '../base/local-state.js';

/** Calls `done` once, with the reply or the error. */
export function performRead(
  replica: ReplicaApi,
  request: ReadRequest,
  done: (outcome: Outcome<ClientReply>) => void,
): void {
  const { id, type, consistency } = request;
  const answer =
    <T>(reply: (value: T) => ClientReply) =>
    (outcome: Outcome<T>) =>
      done(outcome.ok ? { ok: true, value: reply(outcome.value) } : outcome);
  switch (type) {
    case 'read': {
      const records = answer<RecordsRead>((read) => ({ type: 'records', id, ...read }));
      return replica.readRecords(request.stream, request.range, consistency, records);
    }
    case 'tail': {
      const tail = answer<StreamState>((state) => ({ type: 'tail', id, state }));
      return replica.tail(request.stream, consistency, tail);
    }
    case 'streams': {
      const streams = answer<StreamsListed>((listed) => ({ type: 'streams', id, ...listed }));
      return replica.streams(request, consistency, streams);
    }
    case 'groups': {
      const groups = answer<readonly GroupState[]>((all) => ({
        type: 'groups',
        id,
        groups: all,
      }));
      return replica.groups(request.stream, consistency, groups);
    }
    case 'auth': {
      const report = () =>
        authReport(replica.auth?.state as AuthState, replica.auth?.storedBytesOf);
      const users = answer<KeysRead>(() => ({ type: 'auth', id, report: report() }));
      return replica.readKeys(noKeys, consistency, users);
    }
    case 'readKeys': {
      const keys = answer<KeysRead>((read) => ({ type: 'keysRead', id, ...read }));
      return replica.readKeys(request.op, consistency, keys);
    }
    case 'lease': {
      const lease = answer<LeaseStatus>((state) => ({ type: 'lease', id, state }));
      return replica.lease(request, consistency, lease);
    }
    case 'leases': {
      const leases = answer<LeasesListed>((listed) => ({ type: 'leases', id, ...listed }));
      return replica.leases(request, consistency, leases);
    }
    case 'backup': {
      const frames = answer<Uint8Array>((frame) => ({ type: 'backup', id, frame }));
      return replica.backup(request, consistency, frames);
    }
    default:
      return unreachable(request);
  }
}
