/**
 * Decides who may join as a program, as which user, and who sees the programs. Front ends get the
 * members only from here. None of this needs a leader: without one, the last known permissions
 * count.
 *
 * Invariants: a user without a permission for any topic neither joins, nor learns of any program.
 * No program has a user before all servers can read one: an older server would end the link.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { MemberChanges } from '../../proto/client/member-events.ts';
import { usersOfProgramsSince } from '../../state/versions.ts';
import type { Authorizer, Principal } from './authorizer.ts';

/** Why a client may neither join nor see programs now; null: it may. */
export function programsDenial(principal: Principal): ErrorInfo | null {
  return principal.denial(() => 'anyTopic');
}

/** The user that other programs see for a client's program; undefined: none. */
export function shownUser({ replica }: Authorizer, principal: Principal): string | undefined {
  return replica.hasVersion(usersOfProgramsSince) ? principal.provenUser : undefined;
}

/** Whether a client's user can be shown in a moment, as in a cluster that has just been created.
 * If its program joined before that, its first messages would look like those of a stranger. */
export function awaitsShownUser({ replica }: Authorizer, principal: Principal): boolean {
  return principal.provenUser !== undefined && replica.awaitsVersion(usersOfProgramsSince);
}

/** Whether a server that has just started must first ask its leader for newer permissions. */
export function mustLearnPermissions(
  { local, replica }: Authorizer,
  principal: Principal,
): boolean {
  return !principal.isRoot && !local.hasCaughtUp && replica.leaderless() === null;
}

/** Calls `then` when the permissions are good enough to decide who sees programs. */
export function withPermissions(authorizer: Authorizer, principal: Principal, then: () => void) {
  if (mustLearnPermissions(authorizer, principal)) authorizer.local.catchUp(() => then());
  else then();
}

/** Follows the members that a client may see. When its permissions change, the programs all appear
 * or all leave. @param wake called when the feed may have something */
export function visibleMembers(
  { replica }: Authorizer,
  principal: Principal,
  wake: () => void,
): { take(): MemberChanges | null; stop(): void } {
  const feed = replica.programs.watch(wake);
  const stopChecks = replica.onAuthChanged(wake);
  return {
    take: () => feed.take(programsDenial(principal) === null),
    stop: () => {
      stopChecks();
      feed.stop();
    },
  };
}
