/**
 * The method WatchMembers. It needs no leader, so it also shows who is left of a cluster that has
 * lost its majority.
 *
 * Invariant: a client that does not read gets only the newest list when it reads again.
 */

import { forRemote } from '../../../proto/client/remote-view.ts';
import type { Backend } from '../../common/api.ts';
import { isFull } from '../../grpc/methods.ts';
import { grpcError, type Methods, queuedBytesMax } from '../calls.ts';

/** The handler of the method WatchMembers. */
export function watchMembersMethod({ replica: { roster } }: Backend): Methods['watchMembers'] {
  return {
    rule: 'user',
    handle: (_, call) => {
      let sent: unknown = null;
      const report = (): void => {
        const { members } = roster;
        if (call.isClosed) return stop();
        if (!members.ok) {
          stop();
          return call.fail(grpcError(members.error));
        }
        if (members === sent || isFull(call, queuedBytesMax)) return;
        sent = members;
        const { value } = members;
        call.send({ members: call.client.isOnThisHost ? value : value.map(forRemote) });
      };
      const stop = roster.onChanged(report);
      call.onDrained(report);
      call.onCancelled(stop);
      report();
    },
  };
}
