/**
 * Makes a gRPC service from its generated definition and the handlers of its methods. Each handler
 * states which permissions its caller needs, and is wrapped in a check of them.
 *
 * Invariants: a handler gets no request that its caller may not make. A call that only reads is
 * checked again before it is answered, and a long read ends when its caller loses the permission. A
 * call that writes is not checked again: the state machine checks each write, and the reply must
 * tell what happened. While its caller is cut off (`Principal.isCutOff`), a call gets no data: a
 * new call fails, and a stream of responses pauses.
 */

import { assert } from '../../base/assert.ts';
import { type ErrorInfo, unlessThrown } from '../../base/errors.ts';
import { withPriority } from '../../proto/client/priority.ts';
import { catchFailure, type GrpcError, statusCode } from '../../proto/grpc/grpc-status.ts';
import { EncodeError, type MessageType } from '../../proto/protobuf.ts';
import {
  type AuthState,
  type Caller,
  mainRangeOf,
  type Need,
} from '../../state/commands/auth-commands.ts';
import { type Account, smallMessageBytes } from '../admission/client-memory.ts';
import type {
  Call,
  ClientPath,
  LoginCheck,
  MessageReceiver,
  Method,
  MethodDefinition,
  Sender,
  Service,
  ServiceDefinition,
  UnaryMethod,
} from '../grpc/methods.ts';
import {
  type Admission,
  type Authorizer,
  Principal,
  type Protocol,
  type Resume,
  type Writer,
} from './authorizer.ts';
import type { OpenWatches } from './user-limits.ts';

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

/** The handler of a method with one request. `handle` answers now or later, and may throw
 * GrpcFailure. */
export interface Handler<Request, Response> {
  readonly rule: Rule<Request>;
  /** True if the method only reads, and waits for long before it answers. Its calls then count
   * against the user's limit of watches. */
  readonly isWatch?: boolean;
  /** True if the server must catch up with the cluster before each check of `rule`, so that a
   * revoked permission is never used. */
  readonly catchesUp?: boolean;
  readonly handle: (request: Request, call: Call<Response>) => void;
}

/** The handler of a method whose client sends a stream of requests. */
interface StreamHandler<Request, Response> {
  readonly rule: Rule<Request>;
  /** The largest request message, bytes. @default the server's limit for all methods */
  readonly requestBytesMax?: number;
  readonly open: (call: Call<Response>) => MessageReceiver<Request>;
}

type ValueOf<Type> = Type extends MessageType<infer Value> ? Value : never;

/** The type of the request message of a gRPC method. */
export type RequestOf<M extends MethodDefinition> = ValueOf<M['requestType']>;

/** The type of the response message of a gRPC method. */
export type ResponseOf<M extends MethodDefinition> = ValueOf<M['responseType']>;

/** The type of the handler for a gRPC method.
 * @typeParam Request the type of its request, if the generated type is too wide */
export type HandlerOf<
  M extends MethodDefinition,
  Request = RequestOf<M>,
> = M['requestStream'] extends true
  ? StreamHandler<Request, ResponseOf<M>>
  : Handler<Request, ResponseOf<M>>;

/** The handlers of all methods of a service. Each must have a rule for permissions, or the service
 * does not compile. */
export type Handlers<D extends ServiceDefinition> = {
  readonly [Name in keyof D['methods']]: HandlerOf<D['methods'][Name]>;
};

/** What `serviceOf` needs to check the permissions of an API's calls, and to report errors. */
export interface Guard {
  readonly authorizer: Authorizer;
  readonly protocol: Protocol;
  /** Translates an error for the clients of the API. */
  readonly errorOf: (error: ErrorInfo) => GrpcError;
  /** Makes the error for a request that cannot be decoded. @default INTERNAL */
  readonly malformed?: Method['malformed'];
}

/** Makes a gRPC service whose methods check permissions.
 * @returns a record with the service under its full name */
export function serviceOf<D extends ServiceDefinition>(
  guard: Guard,
  definition: D,
  handlers: NoInfer<Handlers<D>>,
): Readonly<Record<string, Service>> {
  const methods = Object.entries(definition.methods).map(([key, method]) => {
    const handler = handlers[key] as Handler<never, never> | StreamHandler<never, never>;
    return [method.name, methodOf(guard, method, handler)];
  });
  return { [definition.fullName]: Object.fromEntries(methods) };
}

function methodOf(
  guard: Guard,
  { name, requestType, responseType, responseStream }: MethodDefinition,
  handler: Handler<never, never> | StreamHandler<never, never>,
): Method {
  const { rule } = handler;
  const method = {
    ...handler,
    request: requestType,
    response: responseType,
    malformed: guard.malformed,
    login: loginCheckOf(guard, name),
    hasPriority: withPriority.has(name),
  };
  const plain =
    'open' in method || !responseStream ? method : { ...method, sendsMany: true as const };
  if (rule === 'anyone') return 'open' in plain ? plain : countedWithoutLogin(guard, name, plain);
  const check = { name, rule, catchesUp: 'catchesUp' in handler && handler.catchesUp === true };
  if ('open' in plain) {
    return { ...plain, open: (call) => new GuardedCall(guard, check, call).open(plain.open) };
  }
  const isLong = responseStream || plain.isWatch === true;
  const handle = (request: never, call: Call<never>): void =>
    new GuardedCall(guard, check, call).handle(request, plain.handle, isLong);
  return { ...plain, handle };
}

/** Wraps a method that needs no login, so that its calls still show in their client's statistics.
 * Even logins can flood a server. */
function countedWithoutLogin({ protocol }: Guard, operation: string, method: UnaryMethod): Method {
  const handle = (request: never, call: Call<never>): void => {
    const { meter } = call.client;
    const sender = { protocol: meter?.protocol || protocol, caller: { name: meter?.user ?? '' } };
    const bytes = call.movedBytes ?? 0;
    meter?.count({
      sender,
      operation,
      millis: 0,
      bytes,
      hasFailed: false,
      target: () => undefined,
    });
    method.handle(request, call);
  };
  return { ...method, handle };
}

/** Makes the check that a sender must pass before a large message is read. Only clients that have
 * logged in may send large messages, whatever the rule of the method is. */
function loginCheckOf({ authorizer, protocol, errorOf }: Guard, name: string): LoginCheck {
  const principalOfSender = (sender: Sender, receiver?: MessageReceiver<never>): Principal =>
    (receiver?.principal as Principal | undefined) ?? new Principal(authorizer, protocol, sender);
  return {
    isValid: (sender, receiver) => principalOfSender(sender, receiver).isLoggedIn,
    check: (sender, receiver, answer) => {
      authorizer.local.catchUp((error) => {
        const principal = principalOfSender(sender, receiver);
        const denial = error ?? principal.denial(() => []);
        answer(denial && errorOf(authorizer.reject(principal, name, denial)));
      });
    },
  };
}

/** Returns the session in which a call makes its writes, with the permissions of its user, and
 * marks the call as a write. Do not keep the session: idle sessions are dropped. */
export function sessionOf<R>(call: Call<R>): Writer {
  assert(call instanceof GuardedCall, 'only a method with a check of permissions writes');
  return call.session();
}

/** For a call that has written and now waits, such as for a lock: from here on the call ends when
 * its user loses the permission. Call this function after `onCancelled`. */
export function checkWhileWaiting<R>(call: Call<R>): void {
  assert(call instanceof GuardedCall, 'only a method with a check of permissions has a caller');
  call.checkWhileWaiting();
}

/** Why the user of a call lacks the permissions `need` now; null: the user has them. */
export function denialOf<R>(call: Call<R>, need: Need): ErrorInfo | null {
  return principalOf(call).denial(() => need);
}

/** The identity and the permissions of the client that makes a call. */
export function principalOf<R>(call: Call<R>): Principal {
  assert(call instanceof GuardedCall, 'only a method with a check of permissions has a caller');
  return call.principal;
}

/** A call inside a stream of the method Batch. All calls of the stream share its login. They also
 * share one counter of watches, because the check of a new watch adds up all counters of its
 * user. */
export interface CallInBatch {
  readonly principal: Principal;
  /** Counts the call as a watch until it ends, unless `check` returns an error.
   * @returns the error of `check`; null: the call is counted */
  countAsWatch(check: (all: OpenWatches) => ErrorInfo | null): ErrorInfo | null;
}

function isInBatch<R>(call: Call<R>): call is Call<R> & CallInBatch {
  return 'principal' in call;
}

/** Who makes a call that no rule has checked yet. */
export function principalFor<R>(
  authorizer: Authorizer,
  protocol: Protocol,
  call: Call<R>,
): Principal {
  return isInBatch(call) ? call.principal : new Principal(authorizer, protocol, call);
}

/** Which state a request of any API asks for. */
function dataOf(request: Readonly<Record<string, unknown>>): Admission['data'] {
  const { stale, serializable, maxStalenessMillis } = request;
  if (stale === true) return 'stale';
  return serializable === true || maxStalenessMillis != null ? 'local' : 'current';
}

const nothing = (): void => undefined;

/** The name of a method, and how the permissions of its calls are checked. */
interface Check {
  readonly name: string;
  readonly rule: Exclude<Rule<never>, 'anyone'>;
  readonly catchesUp: boolean;
}

/** The wrapper of a call that the method's handler gets. It checks permissions before the handler
 * gets a request, and again before a read is answered. */
class GuardedCall implements Call<never>, Admission {
  readonly principal: Principal;
  readonly operation: string;
  readonly mustCatchUp: boolean;
  readonly #guard: Guard;
  readonly #rule: Check['rule'];
  readonly #call: Call<never>;
  /** The last request of the call. It is kept as long as its permissions may be checked again. */
  #request: never | undefined;
  /** Whether the current request has passed the method's rule. Always false with the rule `itself`,
   * where the handler checks. */
  #isAdmitted = false;
  #hasWritten = false;
  /** Whether the handler has paused the stream of requests. */
  #isPaused = false;
  /** Whether a request of a stream waits for its check of permissions. The stream is paused
   * meanwhile. */
  #isWaiting = false;
  /** The users and roles at the last check. As long as they are unchanged, a message needs no new
   * check. */
  #checked: AuthState | undefined;
  /** The callback that tells the handler that the call has ended early. */
  #cancelHandler: () => void = nothing;
  #stopChecks: () => void = nothing;
  /** The callback that tells the handler that it may send again. */
  #drainHandler: () => void = nothing;
  /** Whether the responses are paused until this server has caught up after an outage. */
  #awaitsLeader = false;
  /** When a call with one request began, monotonic milliseconds, for the statistics of its client.
   * Null: the call has been counted, or is a stream, whose requests are counted as they begin. */
  #begunAt: number | null = null;
  #countedBytes = 0;
  /** Whether the call is counted as an open watch in the statistics of its client. */
  #isWatching = false;

  constructor(guard: Guard, { name, rule, catchesUp }: Check, call: Call<never>) {
    this.principal = principalFor(guard.authorizer, guard.protocol, call);
    this.mustCatchUp = catchesUp;
    this.operation = name;
    this.#guard = guard;
    this.#rule = rule;
    this.#call = call;
  }

  /** Serves a call with one request.
   * @param isLong the call streams its responses or waits for long, and so counts as a watch */
  handle(request: never, handle: (request: never, call: Call<never>) => void, isLong: boolean) {
    const { meter } = this.#call.client;
    if (isLong) this.#checkAtChanges();
    if (meter !== undefined) this.#begunAt = meter.activity.clock.monotonicMillis();
    this.#call.onCancelled(() => this.#cancelled());
    this.#admit(request, () => {
      const error = isLong ? this.#validateWatch() : null;
      if (isLong && error === null) this.#beginWatch();
      if (error === null) handle(request, this);
      else this.#end(this.#guard.errorOf(error));
    });
  }

  /** Counts a long call against its user's limit of watches.
   * @returns the error if the limit is reached; null: the call may begin */
  #validateWatch(): ErrorInfo | null {
    const call = this.#call;
    const { limits } = this.#guard.authorizer;
    if (isInBatch(call))
      return call.countAsWatch((all) => limits.validateWatch(this.principal, all));
    let size = 0;
    const own = {
      get size(): number {
        return call.isClosed ? 0 : size;
      },
    };
    const error = limits.validateWatch(this.principal, own);
    size = 1;
    return error;
  }

  #beginWatch(): void {
    const { meter } = this.#call.client;
    if (meter === undefined) return;
    this.#count(false);
    this.#isWatching = true;
    meter.watches += 1;
  }

  /** Adds a request to the statistics of its client, which `quorate top` shows. */
  #count(hasFailed: boolean, request = this.#request): void {
    const { client, movedBytes = 0 } = this.#call;
    const { meter } = client;
    if (meter === undefined) return;
    const millis =
      this.#begunAt === null ? 0 : meter.activity.clock.monotonicMillis() - this.#begunAt;
    const bytes = movedBytes - this.#countedBytes;
    this.#begunAt = null;
    this.#countedBytes = movedBytes;
    const target = () => this.#targetOf(request as never);
    meter.count({
      sender: this.principal,
      operation: this.operation,
      millis,
      bytes,
      hasFailed,
      target,
    });
  }

  /** The main key or name that a request is about, for the statistics. It is taken from the
   * permissions that the request needs. */
  #targetOf(request: never): ReturnType<typeof mainRangeOf> {
    const [rule, auth] = [this.#rule, this.#auth];
    if (typeof rule === 'string' || auth === undefined) return undefined;
    // The rule throws for an invalid request, which the client has got an error for. It has no
    // target.
    return unlessThrown(() => mainRangeOf(rule(request, this.principal.caller, auth))) ?? undefined;
  }

  /** Records the end of the call in the statistics of its client. Further calls have no effect. */
  #countEnd(hasFailed: boolean): void {
    const { meter } = this.#call.client;
    if (this.#begunAt !== null) this.#count(hasFailed);
    if (this.#isWatching && meter !== undefined) meter.watches -= 1;
    this.#isWatching = false;
  }

  /** Serves a call whose client sends a stream of requests. */
  open(open: (call: Call<never>) => MessageReceiver<never>): MessageReceiver<never> {
    this.#checkAtChanges();
    const receiver = open(this);
    this.#cancelHandler = () => receiver.cancelled();
    const serve = (request: never): void => {
      receiver.message(request);
      this.#count(false, request);
      if (this.#hasWritten || typeof this.#rule === 'string') this.#request = undefined;
    };
    let hasEnded = false;
    return {
      message: (request, bytes = 0) => {
        // After the first write, the handler checks permissions itself, so that it can answer the
        // requests in their order.
        if (this.#hasWritten) return this.#beginUnchecked(() => serve(request));
        let isPaused = false;
        this.#isWaiting = true;
        this.#admit(request, () => {
          this.#isWaiting = false;
          serve(request);
          if (hasEnded && !this.isClosed) receiver.ended();
          if (isPaused) this.#call.setPaused(this.#isPaused);
        });
        isPaused = this.#isWaiting;
        if (isPaused) this.#call.setPaused(true);
        // The message reader has released the request's memory, but the request may still wait for
        // the leader. Uncounted, many such requests would fill the heap.
        const isHeld = (isPaused || this.#isPaused) && bytes > smallMessageBytes;
        if (isHeld) this.account?.reserveAbandoned({ transit: bytes, kept: 0 });
      },
      ended: () => {
        hasEnded = true;
        if (!this.#isWaiting) receiver.ended();
      },
      cancelled: () => this.#cancelled(),
    };
  }

  session(): Writer {
    this.wrote();
    return this.#guard.authorizer.writerOf(this.principal);
  }

  checkWhileWaiting(): void {
    if (this.isClosed) return;
    this.#hasWritten = false;
    this.#stopChecks();
    this.#checkAtChanges();
    this.#mayAnswer();
  }

  get #auth(): AuthState | undefined {
    return this.#guard.authorizer.replica.auth?.state;
  }

  readonly need = (caller: Caller): Need => {
    const rule = this.#rule;
    if (typeof rule === 'string') return rule === 'root' ? rule : [];
    return rule(this.#request as never, caller, this.#auth as AuthState);
  };

  get data(): Admission['data'] {
    return this.#showsData ? dataOf(this.#request as never) : 'none';
  }

  get checksItself(): boolean {
    return this.#rule === 'itself';
  }

  waitFor(decide: Resume): Resume {
    return (error) => {
      if (!this.isClosed) this.#orFail(() => decide(error));
    };
  }

  /** Calls `serve` if the request is allowed, and otherwise ends the call. The server may first
   * have to catch up with the cluster. */
  #admit(request: never, serve: () => void): void {
    this.#request = request;
    this.#isAdmitted = false;
    this.#orFail(() => {
      if (this.#isPublic) this.#beginUnchecked(serve);
      else this.#guard.authorizer.admit(this, (rejection) => this.#begin(rejection, serve));
    });
  }

  get #showsData(): boolean {
    return this.#rule !== 'user' && this.#rule !== 'status';
  }

  get #isCutOff(): boolean {
    return this.#showsData && this.principal.isCutOff;
  }

  get #isPublic(): boolean {
    return this.#rule === 'status' && this.#call.client.seesStatus === true;
  }

  /** Begins a request that only counts against its user's rate. */
  #beginUnchecked(serve: () => void): void {
    this.#begin(this.#guard.authorizer.decide(this.principal, this.operation, null), serve);
  }

  #begin(rejection: ErrorInfo | null, serve: () => void): void {
    if (rejection !== null) return this.#end(this.#guard.errorOf(rejection));
    this.#isAdmitted = !this.checksItself;
    this.#checked = this.#auth;
    serve();
  }

  #orFail(work: () => void): void {
    catchFailure(work, (error) => this.#end(error));
  }

  #checkAtChanges(): void {
    this.#stopChecks = this.#guard.authorizer.replica.onAuthChanged(() => this.#mayAnswer());
  }

  /** Checks the permissions of a reading call again, and ends the call if its user has lost them.
   * @returns whether a response may be sent */
  #mayAnswer(): boolean {
    if (!this.#isAdmitted || this.#hasWritten) return true;
    this.#checked = this.#auth;
    // The method's rule may be evaluated for the first time here, and may throw for an invalid
    // request.
    this.#orFail(() => {
      const denial = this.#isPublic ? null : this.principal.denial(this.need);
      if (denial !== null) this.#end(this.#guard.errorOf(denial));
    });
    return !this.isClosed;
  }

  #end(error: GrpcError): void {
    this.#call.fail(error);
    this.#cancelled();
  }

  #cancelled(): void {
    const handler = this.#cancelHandler;
    this.#cancelHandler = nothing;
    this.#stopChecks();
    this.#countEnd(true);
    handler();
  }

  get client(): ClientPath {
    return this.#call.client;
  }

  get token(): string | undefined {
    return this.#call.token;
  }

  get isClosed(): boolean {
    return this.#call.isClosed;
  }

  get queuedBytes(): number {
    return this.#call.queuedBytes;
  }

  get account(): Account | undefined {
    return this.#call.account;
  }

  wrote(): void {
    this.#hasWritten = true;
    this.#call.wrote?.();
  }

  mustWait(): boolean {
    if (!this.#isCutOff) return this.#call.mustWait?.() === true;
    if (this.#awaitsLeader) return true;
    this.#awaitsLeader = true;
    this.#guard.authorizer.local.whenCaughtUp(() => {
      this.#awaitsLeader = false;
      if (!this.isClosed) this.#drainHandler();
    });
    return true;
  }

  onDrained(then: () => void): void {
    this.#drainHandler = then;
    this.#call.onDrained(then);
  }

  onCancelled(then: () => void): void {
    this.#cancelHandler = then;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#call.setPaused(isPaused || this.#isWaiting);
  }

  send(message: never): void {
    try {
      if (this.#checked === this.#auth || this.#mayAnswer()) this.#call.send(message);
    } catch (error) {
      this.#notEncoded(error);
    }
  }

  beginReply(message: never, partsBytes: number): void {
    if (this.#mayAnswer()) this.#call.beginReply(message, partsBytes);
  }

  /** Sends a part of a large reply without a new check of permissions: all parts show the state
   * from before `beginReply`, which has checked. */
  sendPart(part: Uint8Array): void {
    this.#call.sendPart(part);
  }

  reply(message: never): void {
    this.#stopChecks();
    try {
      if (this.#mayAnswer()) this.#call.reply(message);
      // The call stays open if there was no memory for the reply. Its handler is then called again,
      // so the call must not be counted yet.
      if (this.isClosed) this.#countEnd(false);
    } catch (error) {
      this.#notEncoded(error);
    }
  }

  /** Ends the call if `error` says that its response cannot be encoded: a number that does not fit
   * its field must not end the server. Throws all other exceptions. */
  #notEncoded(error: unknown): void {
    if (!(error instanceof EncodeError)) throw error;
    const message = `the response cannot be sent: ${error.message}`;
    this.#end(this.#guard.errorOf({ code: 'TOO_LARGE', message }));
  }

  end(): void {
    this.#stopChecks();
    this.#call.end();
    this.#countEnd(false);
  }

  /** Ends the call with an error. The permissions are checked again first, because errors reveal
   * data too, such as whether a user exists. A temporary error needs no check: a server that could
   * not catch up has read nothing, and its permissions may be old. */
  fail(error: GrpcError): void {
    this.#stopChecks();
    const { unavailable, deadlineExceeded } = statusCode;
    const isTemporary = error.code === unavailable || error.code === deadlineExceeded;
    if (isTemporary || this.#mayAnswer()) this.#call.fail(error);
    this.#countEnd(true);
  }
}
