/**
 * The method WatchMembers. It needs no leader, so it also shows who is left of a cluster that has
 * lost its majority.
 *
 * Invariant: a client that does not read gets only the present state when it reads again.
 */

import { forRemote } from '../../../../core/wire/status/remote-view.ts';
import type { MemberChanges } from '../../../proto/client/member-events.ts';
import type { Principal } from '../../auth/authorizer.ts';
import { principalOf } from '../../auth/guarded-calls.ts';
import { visibleMembers, withPermissions } from '../../auth/program-access.ts';
import type { Backend } from '../../common/api.ts';
import { type Call, isFull } from '../../grpc/methods.ts';
import { grpcError, type Methods, queuedBytesMax } from '../calls.ts';

/** The handler of the method WatchMembers. */
export function watchMembersMethod(backend: Backend): Methods['watchMembers'] {
  return {
    rule: 'user',
    handle: (_, call) => {
      const { members } = backend.replica.roster;
      if (!members.ok) return call.fail(grpcError(members.error));
      const principal = principalOf(call);
      withPermissions(backend.authorizer, principal, () => {
        if (call.isClosed) return;
        const send = (changes: MemberChanges) => call.send(changes);
        const { report, stop } = reportMembers(backend, principal, call, send);
        call.onDrained(report);
        call.onCancelled(stop);
      });
    },
  };
}

/** Sends the members, and then their changes. Call `report` when the call has drained. */
export function reportMembers<Response>(
  { authorizer }: Backend,
  principal: Principal,
  call: Call<Response>,
  send: (changes: MemberChanges) => void,
) {
  const report = (): void => {
    if (call.isClosed) return feed.stop();
    const changes = isFull(call, queuedBytesMax) ? null : feed.take();
    if (changes === null) return;
    const { isOnThisHost } = call.client;
    send(isOnThisHost ? changes : { ...changes, members: changes.members.map(forRemote) });
  };
  const feed = visibleMembers(authorizer, principal, report);
  report();
  return { report, stop: feed.stop };
}
