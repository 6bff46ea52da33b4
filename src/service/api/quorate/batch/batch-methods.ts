/**
 * The methods that can be called over a `BatchConnection`: those of Quorate's service that have one
 * request, and Join.
 */

import type { Meters, RequestMeter } from '../../../../core/base/metrics/meters.ts';
import { decodeRequest, type MessageType } from '../../../../core/wire/protobuf.ts';
import { QuorateDefinition } from '../../../../proto/generated/quorate/v1/quorate.ts';
import { forOperators, withoutLeader } from '../../../proto/client/priority.ts';
import type { CheckedMethod, Guard } from '../../auth/checked-call.ts';
import { checkedMethod, type Handler, type StreamHandler } from '../../auth/guarded-calls.ts';
import type { Call, MethodDefinition } from '../../grpc/methods.ts';
import { type BatchTraits, grpcError, type Methods, writing } from '../calls.ts';
import { type BatchedCall, type CallKind, errorOfRequest } from './batched-call.ts';

/** The methods whose calls count against a client's limit of watches. */
const watching = new Set(['Watch', 'AwaitTurn', 'AwaitRelease', 'Observe']);

/** All that a connection must know of a method. It is found once, and not for each call. */
export class BatchMethod {
  readonly name: string;
  readonly request: MessageType;
  readonly response: MessageType;
  readonly kind: CallKind;
  readonly sendsMany: boolean;
  readonly isForOperators: boolean;
  readonly needsLeader: boolean;
  readonly reads: BatchTraits['reads'];
  readonly write: BatchTraits['write'];
  /** How a call outside a session is checked and handled. */
  readonly plain: CheckedMethod;
  /** The same for a write in a session, which is always one command, and for a write that is
   * skipped. Null: the method is no write. */
  readonly inSession: Readonly<Record<'write' | 'skip', CheckedMethod>> | null;
  readonly #meters: Meters;
  #meter: RequestMeter | null = null;

  constructor(
    guard: Guard,
    definition: MethodDefinition,
    handler: Handler<never, never> & BatchTraits,
    meters: Meters,
  ) {
    const { name, responseStream } = definition;
    const { reads, write, waits } = handler;
    this.name = name;
    this.request = definition.requestType;
    this.response = definition.responseType;
    this.kind = watching.has(name) ? 'watches' : responseStream || waits ? 'follows' : 'requests';
    this.sendsMany = responseStream;
    this.isForOperators = forOperators.has(name);
    this.needsLeader = !withoutLeader.has(name);
    this.reads = reads;
    this.write = write;
    this.plain = checkedMethod(guard, definition, handler);
    const asCommand = write && checkedMethod(guard, definition, writing(write));
    this.inSession = asCommand
      ? { write: asCommand, skip: { ...asCommand, rule: () => [] } }
      : null;
    this.#meters = meters;
  }

  /** The meter is created lazily, so that a method appears in the metrics only after its first
   * call. */
  get meter(): RequestMeter {
    const { name: method } = this;
    this.#meter ??= this.#meters.method({ protocol: 'batch', service: '', method, type: 'unary' });
    return this.#meter;
  }
}

/** The methods that a connection serves, by their names. */
export function batchMethods(
  guard: Guard,
  handlers: Omit<Methods, 'batch'>,
  meters: Meters,
): ReadonlyMap<string, BatchMethod> {
  const methods = new Map<string, BatchMethod>();
  const definitions: Readonly<Record<string, MethodDefinition>> = QuorateDefinition.methods;
  for (const [key, given] of Object.entries(handlers)) {
    const definition = definitions[key] as MethodDefinition;
    if ('open' in given && key !== 'join') continue;
    const handler = 'open' in given ? withFurtherRequests(given as never, definition) : given;
    methods.set(definition.name, new BatchMethod(guard, definition, handler as never, meters));
  }
  return methods;
}

/** Lets a connection serve a method with many requests, whose first one begins the call. */
function withFurtherRequests(
  { rule, open }: StreamHandler<never, never>,
  { requestType }: MethodDefinition,
): Handler<never, never> {
  const handle = (first: never, given: Call<never>): void => {
    const call = given as BatchedCall;
    const receiver = open(call);
    const take = (request: () => unknown): void => {
      try {
        receiver.message(request() as never);
      } catch (error) {
        call.fail(grpcError(errorOfRequest(error)));
        receiver.cancelled();
      }
    };
    call.onCancelled(() => receiver.cancelled());
    call.receive = (bytes) => take(() => decodeRequest(requestType, bytes));
    take(() => first);
  };
  return { rule, handle };
}
