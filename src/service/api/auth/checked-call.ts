/**
 * The life of a client's call, whether it came by gRPC, as JSON or in a stream of the method Batch:
 * the check of its permissions, its writes with their lines in the audit log, and its counts in the
 * metrics. A subclass only carries the responses to the client.
 *
 * Invariants: a handler gets no request that its caller may not make. A call that only reads is
 * checked again before it is answered, and a long read ends when its caller loses the permission. A
 * call that writes is not checked again: the state machine checks each write, and the reply must
 * tell what happened. While its caller is cut off (`Principal.isCutOff`), a call gets no data: a
 * new call fails, and a stream of responses pauses.
 */

import { assert } from '../../../core/base/assert.ts';
import { type ErrorInfo, unlessThrown } from '../../../core/base/errors.ts';
import type { Begun, RequestMeter } from '../../../core/base/metrics/meters.ts';
import { EncodeError } from '../../../core/wire/protobuf.ts';
import { type GrpcError, GrpcFailure, statusCode } from '../../proto/grpc/grpc-status.ts';
import {
  type AuthState,
  type Caller,
  mainRangeOf,
  type Need,
} from '../../state/commands/auth-commands.ts';
import type { UntaggedCommand } from '../../state/commands/built-commands.ts';
import type { Account } from '../admission/client-memory.ts';
import type { WriteAnswer } from '../common/server-session.ts';
import type { Call, ClientPath } from '../grpc/methods.ts';
import type { Admission, Authorizer, Principal, Protocol, Resume } from './authorizer.ts';

/** Returns the permissions that a request needs. May throw GrpcFailure. */
type NeedOf<Request> = (request: Request, caller: Caller, auth: AuthState) => Need;

/**
 * Who may call a method:
 * - `anyone`: it needs no login.
 * - `user`: any login, also while there is no leader. The method must show no keys or records.
 * - `status`: like `user`, and also clients with `seesStatus`.
 * - `itself`: the method catches up (`LocalState`), and asks `denialOf` for each part of the call.
 * - `root`: users with the role root.
 * - a function: users who have the permissions that the function returns for the request.
 */
export type Rule<Request> = 'anyone' | 'user' | 'status' | 'itself' | 'root' | NeedOf<Request>;

/** What the calls of an API need to check permissions, and to report errors. */
export interface Guard {
  readonly authorizer: Authorizer;
  readonly protocol: Protocol;
  /** Translates an error for the clients of the API. */
  readonly errorOf: (error: ErrorInfo) => GrpcError;
  /** Makes the error for a request that cannot be decoded. @default INTERNAL */
  readonly malformed?: ((reason: string) => GrpcError) | undefined;
}

/** A method as its calls need it. `Handler` in guarded-calls.ts describes the fields. */
export interface CheckedMethod {
  readonly guard: Guard;
  readonly name: string;
  readonly rule: Rule<never>;
  readonly catchesUp: boolean;
  readonly savesCopy: ((request: never) => boolean) | undefined;
  /** True if a call streams its responses or waits for long, and so counts as a watch. */
  readonly isLong: boolean;
  readonly handle: (request: never, call: Call<never>) => void;
}

/** Which state a request of any API asks for. */
function dataOf(request: Readonly<Record<string, unknown>>): Admission['data'] {
  const { stale, serializable, maxStalenessMillis } = request;
  if (stale === true) return 'stale';
  return serializable === true || maxStalenessMillis != null ? 'local' : 'current';
}

const nothing = (): void => undefined;
const noTarget = (): undefined => undefined;

/** A call as the handler of its method gets it. */
export abstract class CheckedCall implements Call<never>, Admission {
  readonly principal: Principal;
  readonly client: ClientPath;
  abstract readonly token: string | undefined;
  abstract readonly isClosed: boolean;
  abstract readonly queuedBytes: number;
  abstract readonly account: Account | undefined;
  abstract readonly movedBytes: number;
  /** Whether the call has changed something, or has tried to. */
  hasWritten = false;
  protected readonly method: CheckedMethod;
  /** The last request of the call. It is kept as long as its permissions may be checked again. */
  protected request: never | undefined;
  /** The callback that tells the handler that it may send again. */
  protected drainHandler: () => void = nothing;
  /** The callback that tells the handler that the call has ended early. */
  #cancelHandler: () => void = nothing;
  /** Whether the current request has passed the method's rule. Always false with the rules `itself`
   * and `anyone`. */
  #isAdmitted = false;
  /** The users and roles at the last check. As long as they are unchanged, a message needs no new
   * check. */
  #checked: AuthState | undefined;
  #stopChecks: () => void = nothing;
  /** Whether the responses are paused until this server has caught up after an outage. */
  #awaitsLeader = false;
  /** The meter of the call's method, until the call has ended. */
  #meter: RequestMeter | null;
  readonly #begun: Begun;
  /** What the call is in the statistics of its client: a request that counts at its end, an open
   * watch, or nothing (null). */
  #countsAs: 'request' | 'watch' | null = null;
  #countedBytes = 0;

  /** @param meter counts the call for its method; null: it is not counted here */
  constructor(
    method: CheckedMethod,
    { principal, client }: Pick<CheckedCall, 'principal' | 'client'>,
    meter: RequestMeter | null,
  ) {
    this.method = method;
    this.principal = principal;
    this.client = client;
    this.#meter = meter;
    this.#begun = meter?.begin() ?? client.meter?.activity.clock.monotonicMillis() ?? 0;
  }

  // ---- what a subclass provides ----

  protected abstract sendMessage(message: never): void;

  /** Sends the only response. The call stays open if there is no memory for the response. */
  protected abstract sendReply(message: never): void;

  protected abstract sendError(error: GrpcError): void;

  /** Counts the call against its user's limit of watches until it ends.
   * @returns the error if the limit is reached; null: the call is counted */
  protected abstract countAsWatch(): ErrorInfo | null;

  /** Whether the memory for clients is used up. If so, the subclass calls `drainHandler` later. */
  protected lacksMemory(): boolean {
    return false;
  }

  /** Has a command applied exactly once: in a session that this server holds for the user. */
  protected submit(command: UntaggedCommand, answer: WriteAnswer): void {
    this.method.guard.authorizer.sessionOf(this.principal.caller).execute(command, answer);
  }

  // ---- the request ----

  /** Serves the call's only request. Call it again if there was no memory for the reply. */
  begin(request: never): void {
    if (this.method.rule === 'anyone') this.#countWithoutLogin();
    else this.#countsAs ??= 'request';
    if (this.method.isLong) this.checkAtChanges();
    this.admit(request);
  }

  /** Calls `serve` if the request is allowed, and otherwise ends the call. The server may first
   * have to catch up with the cluster. */
  protected admit(request: never): void {
    const { rule, guard } = this.method;
    this.request = request;
    this.#isAdmitted = false;
    try {
      if (rule === 'anyone') this.serve(request);
      else if (this.#isPublic) this.admitUnchecked();
      else guard.authorizer.admit(this, (rejection) => this.#decided(rejection));
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Serves the current request without a check of permissions. It counts against its user's
   * rate. */
  protected admitUnchecked(): void {
    this.#decided(this.method.guard.authorizer.decide(this.principal, this.operation, null));
  }

  #decided(rejection: ErrorInfo | null): void {
    if (rejection !== null) return this.#abort(this.method.guard.errorOf(rejection));
    this.#isAdmitted = !this.checksItself;
    this.#checked = this.#auth;
    const error = this.method.isLong && this.#countsAs === 'request' ? this.#beginWatch() : null;
    if (error === null) this.serve(this.request as never);
    else this.#abort(this.method.guard.errorOf(error));
  }

  /** Passes an admitted request to the handler. May throw GrpcFailure. */
  protected serve(request: never): void {
    this.method.handle(request, this);
  }

  /** Executes a write with the permissions of the call's user, and records it in the audit log.
   * `answer` is called once, perhaps before this method returns. */
  execute(command: UntaggedCommand, answer: WriteAnswer): void {
    const { audit } = this.method.guard.authorizer;
    this.wrote();
    this.submit(command, audit?.command(this.principal, command, answer) ?? answer);
  }

  // ---- permissions ----

  get operation(): string {
    return this.method.name;
  }

  get mustCatchUp(): boolean {
    return this.method.catchesUp;
  }

  get data(): Admission['data'] {
    return this.#showsData ? dataOf(this.request as never) : 'none';
  }

  get savesCopy(): boolean {
    return this.method.savesCopy?.(this.request as never) === true;
  }

  get checksItself(): boolean {
    return this.method.rule === 'itself';
  }

  readonly need = (caller: Caller): Need => {
    const { rule } = this.method;
    if (typeof rule === 'string') return rule === 'root' ? rule : [];
    return rule(this.request as never, caller, this.#auth as AuthState);
  };

  waitFor(decide: Resume): Resume {
    return (error) => {
      try {
        if (!this.isClosed) decide(error);
      } catch (thrown) {
        this.#failed(thrown);
      }
    };
  }

  /** For a call that has written and now waits: from here on it ends with its user's permission. */
  checkWhileWaiting(): void {
    if (this.isClosed) return;
    this.hasWritten = false;
    this.checkAtChanges();
    this.mayAnswer();
  }

  /** Has the call checked again whenever users or roles change. */
  protected checkAtChanges(): void {
    this.#stopChecks();
    this.#stopChecks = this.method.guard.authorizer.replica.onAuthChanged(() => this.mayAnswer());
  }

  /** Checks the permissions of a reading call again, and ends the call if its user has lost them.
   * @returns whether a response may be sent */
  protected mayAnswer(): boolean {
    if (this.isClosed) return false;
    if (!this.#isAdmitted || this.hasWritten) return true;
    this.#checked = this.#auth;
    try {
      const denial = this.#isPublic ? null : this.principal.denial(this.need);
      if (denial !== null) this.#abort(this.method.guard.errorOf(denial));
    } catch (error) {
      // The method's rule may be evaluated for the first time here, and throws for an invalid
      // request.
      this.#failed(error);
    }
    return !this.isClosed;
  }

  get #auth(): AuthState | undefined {
    return this.method.guard.authorizer.replica.auth?.state;
  }

  get #showsData(): boolean {
    const { rule } = this.method;
    return rule !== 'user' && rule !== 'status' && rule !== 'anyone';
  }

  get #isPublic(): boolean {
    return this.method.rule === 'status' && this.client.seesStatus === true;
  }

  // ---- responses ----

  wrote(): void {
    this.hasWritten = true;
  }

  mustWait(): boolean {
    if (!this.#showsData || !this.principal.isCutOff) return this.lacksMemory();
    if (this.#awaitsLeader) return true;
    this.#awaitsLeader = true;
    this.method.guard.authorizer.local.whenCaughtUp(() => {
      this.#awaitsLeader = false;
      if (!this.isClosed) this.drainHandler();
    });
    return true;
  }

  onDrained(then: () => void): void {
    this.drainHandler = then;
  }

  onCancelled(then: () => void): void {
    this.#cancelHandler = then;
  }

  send(message: never): void {
    try {
      if (this.#checked === this.#auth || this.mayAnswer()) this.sendMessage(message);
    } catch (error) {
      this.#notEncoded(error);
    }
  }

  reply(message: never): void {
    this.#stopChecks();
    try {
      if (this.mayAnswer()) this.sendReply(message);
      // The call stays open if there was no memory for the reply. Its handler is then called again,
      // so the call must not be counted yet.
      if (this.isClosed) this.ended(null);
    } catch (error) {
      this.#notEncoded(error);
    }
  }

  /** Ends the call with an error. The permissions are checked again first, because errors reveal
   * data too, such as whether a user exists. A temporary error needs no check: a server that could
   * not catch up has read nothing, and its permissions may be old. */
  fail(error: GrpcError): void {
    const { unavailable, deadlineExceeded } = statusCode;
    const isTemporary = error.code === unavailable || error.code === deadlineExceeded;
    if (isTemporary || this.mayAnswer()) this.sendError(error);
    this.ended(causeOf(error).code);
  }

  /** Only a call of gRPC replies in parts, or ends without a response or an error. */
  beginReply(_message: never, _partsBytes: number): void {
    assert(false, 'only a call of gRPC replies in parts');
  }

  sendPart(_part: Uint8Array): void {
    assert(false, 'only a call of gRPC replies in parts');
  }

  end(): void {
    assert(false, 'only a call of gRPC ends without a response');
  }

  /** No effect, unless the call has a stream of its own. */
  setPaused(_isPaused: boolean): void {}

  // ---- the end ----

  /** Tells the handler that the call has ended early. @param code why, for the metrics */
  protected cancelled(code = 'DISCONNECTED'): void {
    const handler = this.#cancelHandler;
    this.#cancelHandler = nothing;
    this.ended(code);
    handler();
  }

  /** Ends the call with an error that its handler does not know of. */
  #abort(error: GrpcError): void {
    this.sendError(error);
    this.cancelled(causeOf(error).code);
  }

  /** Ends the call for a GrpcFailure. Throws all other exceptions. */
  #failed(error: unknown): void {
    if (!(error instanceof GrpcFailure)) throw error;
    this.#abort(error.error);
  }

  /** Ends the call if `error` says that its response cannot be encoded: a number that does not fit
   * its field must not end the server. Throws all other exceptions. */
  #notEncoded(error: unknown): void {
    if (!(error instanceof EncodeError)) throw error;
    const message = `the response cannot be sent: ${error.message}`;
    this.#abort(this.method.guard.errorOf({ code: 'TOO_LARGE', message }));
  }

  /** Counts the end of the call, for its method and for its client. Further calls have no effect.
   * @param code its error; null: it has succeeded */
  protected ended(code: string | null): void {
    const { meter } = this.client;
    const millis = this.#meter?.end(this.#begun, code);
    this.#meter = null;
    this.#stopChecks();
    if (this.#countsAs === 'request') this.count(code !== null, millis ?? this.#elapsedMillis);
    else if (this.#countsAs === 'watch' && meter !== undefined) meter.watches -= 1;
    this.#countsAs = null;
    // A wait that cannot be cancelled may keep this call, whose request no account counts any more.
    this.request = undefined;
  }

  // ---- the statistics of the client, which `quorate top` shows ----

  /** @returns the error if the user's limit of watches is reached; null: the call may begin */
  #beginWatch(): ErrorInfo | null {
    const error = this.countAsWatch();
    if (error !== null) return error;
    const { meter } = this.client;
    this.count(false, this.#elapsedMillis);
    this.#countsAs = 'watch';
    if (meter !== undefined) meter.watches += 1;
    return null;
  }

  /** How long the call has been open. Not for a call that has a meter, which times it. */
  get #elapsedMillis(): number {
    const clock = this.client.meter?.activity.clock;
    return typeof this.#begun === 'number' ? (clock?.monotonicMillis() ?? 0) - this.#begun : 0;
  }

  /** Counts the current request. */
  protected count(hasFailed: boolean, millis: number): void {
    const { meter } = this.client;
    if (meter === undefined) return;
    const { principal: sender, operation, movedBytes } = this;
    const bytes = movedBytes - this.#countedBytes;
    this.#countedBytes = movedBytes;
    meter.count({ sender, operation, millis, bytes, hasFailed, target: () => this.#target() });
  }

  /** Counts a call that needs no login, because even logins can flood a server. The call says
   * nothing about its user, so the client keeps the user of its last call. */
  #countWithoutLogin(): void {
    const { meter } = this.client;
    if (meter === undefined) return;
    const protocol = meter.protocol || this.method.guard.protocol;
    const sender = { protocol, caller: { name: meter.user } };
    const { operation, movedBytes: bytes } = this;
    meter.count({ sender, operation, millis: 0, bytes, hasFailed: false, target: noTarget });
  }

  /** The main key or name that the request is about. It is taken from the permissions that the
   * request needs. */
  #target(): ReturnType<typeof mainRangeOf> {
    if (typeof this.method.rule === 'string' || this.#auth === undefined) return undefined;
    // The rule throws for an invalid request, which the client has got an error for. It has no
    // target.
    return unlessThrown(() => mainRangeOf(this.need(this.principal.caller))) ?? undefined;
  }
}

/** The Quorate error from which a gRPC error was made; BAD_REQUEST if there is none. */
export function causeOf({ cause, message }: GrpcError): ErrorInfo {
  return cause ?? { code: 'BAD_REQUEST', message };
}
