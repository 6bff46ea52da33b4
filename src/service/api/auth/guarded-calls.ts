/**
 * Makes a gRPC service from its generated definition and the handlers of its methods. Each handler
 * states which permissions its caller needs, and gets only calls that check them (checked-call.ts).
 */

import { assert } from '../../../core/base/assert.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { MessageType } from '../../../core/wire/protobuf.ts';
import { withPriority } from '../../proto/client/priority.ts';
import type { Need } from '../../state/commands/auth-commands.ts';
import type {
  Call,
  LoginCheck,
  MessageReceiver,
  Method,
  MethodDefinition,
  Sender,
  Service,
  ServiceDefinition,
} from '../grpc/methods.ts';
import { type Authorizer, Principal, type Protocol } from './authorizer.ts';
import { CheckedCall, type CheckedMethod, type Guard, type Rule } from './checked-call.ts';
import { OwnCall, OwnStreamCall } from './own-call.ts';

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
  /** Whether a request asks for a backup of this server's copy (`Admission.savesCopy`). */
  readonly savesCopy?: (request: Request) => boolean;
  readonly handle: (request: Request, call: Call<Response>) => void;
}

/** The handler of a method whose client sends a stream of requests. */
export interface StreamHandler<Request, Response> {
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
  definition: MethodDefinition,
  handler: Handler<never, never> | StreamHandler<never, never>,
): Method {
  const { name, requestType, responseType, responseStream } = definition;
  const common = {
    request: requestType,
    response: responseType,
    malformed: guard.malformed,
    login: loginCheckOf(guard, name),
    hasPriority: withPriority.has(name),
  };
  if ('open' in handler) {
    if (handler.rule === 'anyone') return { ...handler, ...common };
    // The call passes its requests to the receiver that `open` returns, and not to `handle`.
    const checked = checkedMethod(guard, { name }, { rule: handler.rule, handle: () => {} });
    const open = (call: Call<never>) => new OwnStreamCall(checked, call).open(handler.open);
    return { ...handler, ...common, open };
  }
  const checked = checkedMethod(guard, definition, handler);
  const handle = (request: never, call: Call<never>) => new OwnCall(checked, call).begin(request);
  return { ...handler, ...common, ...(responseStream && { sendsMany: true }), handle };
}

/** Describes a method for its calls. All results have one shape, so that V8 reads them quickly. */
export function checkedMethod(
  guard: Guard,
  { name, responseStream = false }: { readonly name: string; readonly responseStream?: boolean },
  { rule, catchesUp = false, savesCopy, isWatch = false, handle }: Handler<never, never>,
): CheckedMethod {
  const isLong = rule !== 'anyone' && (responseStream || isWatch);
  return { guard, name, rule, catchesUp, savesCopy, isLong, handle };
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

function checked<R>(call: Call<R>): CheckedCall {
  assert(call instanceof CheckedCall, 'only a method with a check of permissions has a caller');
  return call;
}

/** Returns what executes the writes of a call, with the permissions of its user. */
export function sessionOf<R>(call: Call<R>): Pick<CheckedCall, 'execute'> {
  return checked(call);
}

/** For a call that has written and now waits, such as for a lock: from here on the call ends when
 * its user loses the permission. Call this function after `onCancelled`. */
export function checkWhileWaiting<R>(call: Call<R>): void {
  checked(call).checkWhileWaiting();
}

/** Why the user of a call lacks the permissions `need` now; null: the user has them. */
export function denialOf<R>(call: Call<R>, need: Need): ErrorInfo | null {
  return principalOf(call).denial(() => need);
}

/** The identity and the permissions of the client that makes a call. */
export function principalOf<R>(call: Call<R>): Principal {
  return checked(call).principal;
}

/** Who makes a call with a stream of requests, whose method needs no login. */
export function principalFor<R>(
  authorizer: Authorizer,
  protocol: Protocol,
  call: Call<R>,
): Principal {
  return call instanceof CheckedCall ? call.principal : new Principal(authorizer, protocol, call);
}
