/**
 * The sessions of clients, which make their writes exactly once. The client numbers its writes, and
 * the state machine stores their replies. Source: Raft thesis 6.3; docs/adr/0017.
 *
 * Invariants: a client without the cluster's secret writes only in a session of its own login, so
 * the state machine checks each write, also if this server has not learned yet that authentication
 * is on. A write that this server knows to be forbidden does not reach the log.
 */

import { Departures } from '../../../base/departures.ts';
import type { ErrorInfo } from '../../../base/errors.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { GrpcFailure } from '../../../proto/grpc/grpc-status.ts';
import { decodeRequest, encode, ProtobufError } from '../../../proto/protobuf.ts';
import type { CommandOutcome } from '../../../replica/api.ts';
import { anonymous, mainRangeOf } from '../../../state/commands/auth-commands.ts';
import {
  needOf,
  noKeys,
  type UntaggedCommand,
  withTag,
} from '../../../state/commands/built-commands.ts';
import { encodeCommand } from '../../../state/commands/command-codec.ts';
import type { Command, Reply } from '../../../state/commands/commands.ts';
import type { Admission, Principal, Resume } from '../../auth/authorizer.ts';
import { principalOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import {
  checkedEncoding,
  notAdmitted,
  type WriteAnswer,
  withoutRejection,
} from '../../common/server-session.ts';
import type { ClientPath } from '../../grpc/methods.ts';
import { badRequest, failure, type Methods, orFail, type Write } from '../calls.ts';
import { type BatchMethod, causeOf } from './batched-call.ts';

/** The error for a session of another login. It has the code that the state machine uses for an
 * expired session, so that the client moves its writes to a new session. */
const foreignSession: ErrorInfo = {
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
function owns({ replica }: Backend, principal: Principal, session: number): boolean {
  if (principal.isRoot || session === opened.get(principal)) return true;
  const owner = replica.state?.sessions.callerOf(session);
  const { name, passwordIndex } = principal.caller;
  return owner?.name === name && owner.passwordIndex === passwordIndex && !owner.isHeldByServer;
}

/** The outcome of a write in a client's session. `BatchResult` in quorate.proto describes the
 * fields. */
export interface WriteResult {
  readonly response?: Uint8Array;
  readonly error?: ErrorInfo;
  readonly isApplied?: boolean;
  readonly isSkipped?: boolean;
  /** The index of the log entry that has answered the write; 0: no entry has. */
  readonly index: number;
}

/** One write in the session of a client. */
export class SessionWrite {
  readonly #backend: Backend;
  readonly #principal: Principal;
  readonly #item: v1.BatchCall;
  readonly #method: BatchMethod;
  readonly #write: Write<never, unknown>;
  /** The decoded request. Null if the client only skips its sequence number, because the request
   * may then be unreadable. */
  readonly request: object | null;
  readonly #command: UntaggedCommand;

  /** @throws GrpcFailure or ProtobufError if the request is invalid */
  constructor(backend: Backend, principal: Principal, item: v1.BatchCall, method: BatchMethod) {
    if (method.write === undefined)
      throw badRequest(`${item.method} has no session: it is no write`);
    this.#backend = backend;
    this.#principal = principal;
    this.#item = item;
    this.#method = method;
    this.#write = method.write;
    this.request = item.skip ? null : this.#decoded();
    this.#command = item.skip ? noKeys : method.write.command(this.request as never);
  }

  /** Calls `begin` with why the write is rejected, or null. The server may have to catch up first.
   * @param waitFor see `Admission.waitFor` */
  admit(waitFor: Admission['waitFor'], begin: Resume): void {
    const { authorizer, replica } = this.#backend;
    const [principal, { session, method: operation }] = [this.#principal, this.#item];
    // A session's id is the index of the entry that opened it. If this server has not applied that
    // entry, it cannot know the session's owner yet.
    const mustCatchUp = session > replica.appliedIndex && session !== opened.get(principal);
    const need = this.#need;
    authorizer.admit(
      { principal, operation, need, data: 'current', mustCatchUp, checksItself: false, waitFor },
      begin,
    );
  }

  /** Executes the write, and counts it in the metrics of its method and its client.
   * @param error the result of `admit` */
  execute(error: ErrorInfo | null, client: ClientPath, done: (result: WriteResult) => void): void {
    const { meter } = this.#method;
    const begun = meter.begin();
    this.#propose(error, (result) => {
      const millis = meter.end(begun, result.error?.code ?? null);
      client.meter?.count({
        sender: this.#principal,
        operation: this.#item.method,
        millis,
        bytes: this.#item.request.length + (result.response?.length ?? 0),
        hasFailed: result.error !== undefined,
        target: () => mainRangeOf(this.#need()),
      });
      done(result);
    });
  }

  #propose(error: ErrorInfo | null, done: (result: WriteResult) => void): void {
    const { authorizer, replica } = this.#backend;
    const principal = this.#principal;
    const { session, sequence, acknowledgedBelow } = this.#item;
    const rejection = error ?? (owns(this.#backend, principal, session) ? null : foreignSession);
    const command = withTag(this.#command, { session, sequence, acknowledgedBelow });
    const bytes = rejection ?? checkedEncoding(command);
    if (!(bytes instanceof Uint8Array)) return done({ error: bytes, index: 0 });
    const answer = (outcome: CommandOutcome): void => done(this.#resultOf(outcome));
    // A skip only uses up a sequence number, so it gets no line in the audit log.
    const audit = this.#item.skip ? undefined : authorizer.audit;
    replica.execute(bytes, audit?.command(principal, command, answer) ?? answer);
  }

  readonly #need = () => needOf(this.#command);

  #decoded(): object {
    return decodeRequest(this.#method.request, this.#item.request) as object;
  }

  #resultOf(outcome: CommandOutcome): WriteResult {
    if (!outcome.ok) return { error: outcome.error, index: 0 };
    const { value: reply, entry } = outcome;
    const { index } = entry;
    if (reply.kind === 'rejected') {
      // Authentication was turned on after root had opened an anonymous session (`registration`).
      // Nothing in that session is applied any more, so root continues in a new one.
      const isOutdated = this.#principal.isRoot && reply.error.code === 'UNAUTHENTICATED';
      if (isOutdated) return { error: foreignSession, index: 0 };
      return { error: reply.error, isApplied: !notAdmitted.has(reply.error.code), index };
    }
    // A skip is an empty transaction. Any other reply means that an earlier copy of the write was
    // applied, and the client must get that reply.
    const isEmpty = reply.kind === 'txn' && reply.succeeded && reply.results.length === 0;
    if (this.#item.skip && isEmpty) return { isApplied: true, isSkipped: true, index };
    try {
      const message = this.#write.response(reply, (this.request ?? this.#decoded()) as never);
      return { response: encode(this.#method.response, message), isApplied: true, index };
    } catch (error) {
      if (error instanceof ProtobufError) return { isApplied: true, isSkipped: true, index };
      if (!(error instanceof GrpcFailure)) throw error;
      return { error: causeOf(error.error), isApplied: true, index };
    }
  }
}
