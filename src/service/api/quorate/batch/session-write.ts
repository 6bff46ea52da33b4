/**
 * A write in the session of its client. It is a call like any other, but the client has numbered it
 * and repeats it, which the server does for all other writes (common/server-session.ts). So its
 * result says whether its number is used up. Source: docs/adr/0017.
 *
 * Invariants: the writes of a connection reach the replica in their order. A write that has begun
 * stays counted until it has an outcome, also if its connection has ended.
 */

import type { ErrorInfo } from '../../../../core/base/errors.ts';
import { decodeRequest, encode, ProtobufError } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { GrpcError } from '../../../proto/grpc/grpc-status.ts';
import type { CommandOutcome } from '../../../serving/api.ts';
import { noKeys, type UntaggedCommand, withTag } from '../../../state/commands/built-commands.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import type { Resume } from '../../auth/authorizer.ts';
import { causeOf } from '../../auth/checked-call.ts';
import {
  checkedEncoding,
  notAdmitted,
  type WriteAnswer,
  type WriteOutcome,
  withoutRejection,
} from '../../common/server-session.ts';
import { failure, grpcError, orFail, type Write } from '../calls.ts';
import type { BatchMethod } from './batch-methods.ts';
import type { Result } from './batch-results.ts';
import { BatchedCall, type CallInit, type CallOwner, errorOfRequest } from './batched-call.ts';
import { foreignSession, isUnknownYet, owns } from './sessions.ts';

/** What a write needs of its `BatchConnection`. */
export interface WriteOwner extends CallOwner {
  readonly isClosed: boolean;
  /** Holds back the later calls during a check of permissions.
   * @returns a function to call after the check, which calls `then` and resumes the calls */
  holdCalls(then: Resume): Resume;
  /** Sends the result of a write that has used up its sequence number. */
  applied(result: Result): void;
  /** Sends the error of a write whose sequence number may still be unused. */
  reject(item: v1.BatchCall, error: ErrorInfo): void;
  /** Notes that the client may see the effect of the log entry with this index. */
  saw(index: number): void;
}

/** What a write has besides the fields of any call. */
export interface WriteInit extends CallInit {
  readonly item: v1.BatchCall;
  readonly method: BatchMethod;
}

/** One write in the session of a client. */
export class SessionWrite extends BatchedCall {
  readonly #owner: WriteOwner;
  readonly #item: v1.BatchCall;
  readonly #method: BatchMethod;
  /** Whether the state machine has used up the write's sequence number. */
  #isApplied = false;

  /** @param request empty if the client only skips its sequence number, because the request may
   * then be unreadable */
  constructor(owner: WriteOwner, init: WriteInit, request: never) {
    super(owner, init, request);
    this.#owner = owner;
    this.#item = init.item;
    this.#method = init.method;
  }

  override get data(): 'current' {
    return 'current';
  }

  override get mustCatchUp(): boolean {
    return isUnknownYet(this.method.guard.authorizer, this.principal, this.#item.session);
  }

  override waitFor(decide: Resume): Resume {
    return this.#owner.holdCalls(super.waitFor(decide));
  }

  protected override serve(request: never): void {
    if (this.#owner.isClosed) return this.cancel();
    const { session, skip } = this.#item;
    if (!owns(this.method.guard.authorizer, this.principal, session)) throw failure(foreignSession);
    if (!skip) return super.serve(request);
    // A skip only uses up a sequence number, so it gets no line in the audit log.
    this.wrote();
    this.submit(
      noKeys,
      orFail(this, (reply) => this.#skipped(reply)),
    );
  }

  protected override submit(command: UntaggedCommand, answer: WriteAnswer): void {
    const { session, sequence, acknowledgedBelow, request } = this.#item;
    const bytes = checkedEncoding(withTag(command, { session, sequence, acknowledgedBelow }));
    if (!(bytes instanceof Uint8Array)) return answer({ ok: false, error: bytes });
    // The encoded command is a second copy of the request, and is counted too. While such copies
    // fill the client's share of the memory, its connection is not read.
    this.account.reserve(request.length);
    this.method.guard.authorizer.replica.execute(bytes, (outcome) => {
      this.account.release(request.length);
      answer(this.#outcomeOf(outcome));
    });
  }

  #outcomeOf(outcome: CommandOutcome): WriteOutcome {
    if (!outcome.ok) return outcome;
    const result = withoutRejection(outcome);
    // Authentication was turned on after root had opened an anonymous session (`registration` in
    // sessions.ts). Nothing in that session is applied any more, so root continues in a new one.
    const isOutdated = !result.ok && result.error.code === 'UNAUTHENTICATED';
    if (isOutdated && this.principal.isRoot) return { ...result, error: foreignSession };
    this.#isApplied = result.ok || !notAdmitted.has(result.error.code);
    this.#owner.saw(outcome.entry.index);
    return result;
  }

  /** A skip is an empty transaction. Any other reply means that an earlier copy of the write was
   * applied, and the client must get that reply. */
  #skipped(reply: Reply): void {
    const isEmpty = reply.kind === 'txn' && reply.succeeded && reply.results.length === 0;
    const { request: type, write } = this.#method;
    try {
      if (!isEmpty) {
        const request = decodeRequest(type, this.#item.request) as never;
        return this.reply((write as Write<never, unknown>).response(reply, request) as never);
      }
    } catch (error) {
      if (!(error instanceof ProtobufError)) return this.fail(grpcError(errorOfRequest(error)));
    }
    this.#owner.applied({ id: this.id, isApplied: true, isSkipped: true });
    this.close();
    this.ended(null);
  }

  protected override sendReply(message: never): void {
    const response = encode(this.responseType, message);
    this.movedBytes += response.length;
    this.#owner.applied({ id: this.id, response, isApplied: true });
    this.close();
  }

  protected override sendError(failed: GrpcError): void {
    if (this.isClosed) return;
    const error = causeOf(failed);
    if (this.#isApplied) this.#owner.applied({ id: this.id, error, isApplied: true });
    else this.#owner.reject(this.#item, error);
    this.close();
  }
}
