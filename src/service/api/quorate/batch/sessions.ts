/**
 * The sessions of clients, which make their writes exactly once. The client numbers its writes, and
 * the state machine stores their replies. Source: Raft thesis 6.3; docs/adr/0017.
 *
 * Invariants: a client without the cluster's secret writes only in a session of its own login, so
 * the state machine checks each write, also if this server has not learned yet that authentication
 * is on. A write that this server knows to be forbidden does not reach the log.
 */

import { Departures } from '../../../../core/base/departures.ts';
import type { ErrorInfo } from '../../../../core/base/errors.ts';
import { anonymous } from '../../../state/commands/auth-commands.ts';
import { encodeCommand } from '../../../state/commands/command-codec.ts';
import type { Command, Reply } from '../../../state/commands/commands.ts';
import type { Principal } from '../../auth/authorizer.ts';
import { principalOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import { type WriteAnswer, withoutRejection } from '../../common/server-session.ts';
import type { ClientPath } from '../../grpc/methods.ts';
import { failure, type Methods, orFail } from '../calls.ts';

type HasReplica = Pick<Backend, 'replica'>;

/** The error for a session of another login. It has the code that the state machine uses for an
 * expired session, so that the client moves its writes to a new session. */
export const foreignSession: ErrorInfo = {
  code: 'SESSION_EXPIRED',
  message: 'this session does not exist, or belongs to another login: open a new one',
};

/** The id of the last session that each client has opened here. The state may lack that session: a
 * server with a full disk applies nothing new. */
const opened = new WeakMap<Principal, number>();

/** The handlers of OpenSession and CloseSession. */
export function sessionMethods(backend: Backend) {
  const execute = (command: Command, answer: WriteAnswer) =>
    backend.replica.execute(encodeCommand(command), (outcome) => answer(withoutRejection(outcome)));
  const departures = new Departures(backend.clock);
  return {
    openSession: {
      rule: () => [],
      handle: (_, call) => {
        const principal = principalOf(call);
        const answer = orFail(call, (reply: Reply) => {
          const { session } = replyOf(reply, 'session');
          opened.set(principal, session);
          call.reply({ session });
        });
        execute(registration(backend, principal, call.client), answer);
      },
    },

    closeSession: {
      rule: () => [],
      handle: ({ session }, call) => {
        if (!owns(backend, principalOf(call), session)) throw failure(foreignSession);
        const answer = orFail(call, () => call.reply({}));
        departures.run(() => execute({ op: 'closeSession', session }, answer));
      },
    },
  } satisfies Partial<Methods>;
}

/** The command that opens a client's session. Root's writes are not checked. But a client that is
 * anonymous at other servers gets an anonymous session, or it could not repeat its writes there. */
function registration({ authorizer }: Backend, principal: Principal, client: ClientPath): Command {
  if (!principal.isRoot) return { op: 'registerCaller', caller: principal.caller };
  const isAnonymous = client.isRootOnlyHere === true && !authorizer.hasUsers;
  return isAnonymous ? { op: 'registerCaller', caller: anonymous } : { op: 'registerSession' };
}

/** Whether a client may use a session. Session ids are easy to guess. If a client used up a
 * sequence number in a session that a server holds, the server would take the stored reply for the
 * reply to its own next write. */
export function owns({ replica }: HasReplica, principal: Principal, session: number): boolean {
  if (principal.isRoot || session === opened.get(principal)) return true;
  const owner = replica.state?.sessions.callerOf(session);
  const { name, passwordIndex } = principal.caller;
  return owner?.name === name && owner.passwordIndex === passwordIndex && !owner.isHeldByServer;
}

/** Whether this server must catch up to learn the owner of a session. A session's id is the index
 * of the entry that opened it. */
export function isUnknownYet({ replica }: HasReplica, principal: Principal, session: number) {
  return session > replica.appliedIndex && session !== opened.get(principal);
}
