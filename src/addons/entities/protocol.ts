/**
 * The messages between the callers and the hosts of entities: requests, their replies, and the
 * notices that a transaction sends to the entities that it holds.
 *
 * Programs of different releases exchange these messages. A host of 0.3.0 ignores the fields that
 * it does not know, so a request that depends on such a field hides its method from that host.
 */

import * as v from 'valibot';
import { QuorateError } from '../../core/base/errors.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import { copied } from '../../service/client/support/bytes.ts';
import { encodeWhole } from '../../service/client/support/structured.ts';
import type { Change, Condition } from './changes.ts';
import { carrier } from './traces.ts';

/** Largest argument, result or stored value, bytes. A result must fit into a value of a key. */
const valueBytesMax = 1_000_000;

/** The longest time between the sending of a request and the start of its method, milliseconds. */
export const windowMillisMax = 16_000;

/** From this size on, a question leaves its argument out, bytes. */
export const largeArgumentBytes = 16 * 1024;

/** In `waiting`: a shard cannot move until this call has ended. */
export const moving = 'moving';

/** Begins the `once` of a call that has an idempotency key. */
export const keyMark = 'key/';

const transaction = v.object({
  /** New for each run of the outermost method. The id of an older transaction sorts first. */
  id: v.string(),
  /** The outermost task, which a held entity names to an operator. */
  origin: v.object({ set: v.string(), id: v.string(), method: v.nullable(v.string()) }),
  /** For the address of each entity that has written: the step on which the next call builds. */
  known: v.record(v.string(), v.string()),
  /** Whether each run makes one call at a time, because parallel calls have met at an entity. */
  isSerial: v.boolean(),
  /** Whether a host of 0.3.0 may have run the outermost method, and stored its calls alone. */
  mayBeRepeat: v.boolean(),
  /** Whether the calling run is a suspect (suspects.ts), which makes this call one too. */
  isSuspect: v.boolean(),
  /** How long an entity stays held without a notice, milliseconds. */
  holdMillis: v.number(),
});

/** What a run knows of its transaction. */
export type Transaction = v.InferOutput<typeof transaction>;

const callFields = {
  /** The number of the call. A caller's numbers grow. */
  call: v.number(),
  method: v.string(),
  argument: v.custom<Uint8Array>(ArrayBuffer.isView),
  /** How long a repeat may still come, milliseconds. */
  keepMillis: v.number(),
  /** The method must not begin after this time, on the host's monotonic clock. */
  notAfter: v.number(),
  /** Whether a former owner has got the call and never answered, so the call may have killed it. */
  isSuspect: v.optional(v.boolean()),
  /** The caller's context, for traces. */
  trace: v.optional(carrier),
};

const call = v.object(callFields);

/** One call in a request. */
export type Call = v.InferOutput<typeof call>;

/** The schema of one attempt of a caller's oldest calls of an entity. The request itself has the
 * first call, and so tells the host that all earlier calls have ended. */
export const request = v.object({
  ...callFields,
  id: v.string(),
  /** Names the caller's record, which must not be that of somebody's idempotency key. */
  caller: v.pipe(
    v.string(),
    v.check((caller) => !caller.startsWith(keyMark)),
  ),
  /** Grows with each request of the caller, so that the owner can ignore one that was overtaken. */
  attempt: v.number(),
  /** Names a call that other callers may make too; null: only this caller repeats it. */
  once: v.nullable(v.string()),
  /** Whether an earlier attempt may have been stored. */
  isInDoubt: v.boolean(),
  /** The fencing token of the owner that is meant. No other may run the request. */
  token: v.number(),
  /** The id of the host on whose clock `notAfter` is. */
  host: v.string(),
  /** The ids of the runs and transactions that wait for this call, also behind other calls. */
  waiting: v.array(v.string()),
  /** The ids of the transactions and runs that have led to this call, the outermost first. */
  chain: v.optional(v.array(v.string())),
  /** The `round` of the task that has made this call. */
  round: v.optional(v.number()),
  /** The method, if a host of 0.3.0 must not run it. `method` is then empty. */
  hiddenMethod: v.optional(v.string()),
  /** The `once` that a host of 0.3.0 would have given this nested call, if that differs. */
  formerOnce: v.optional(v.string()),
  /** Makes the call a part of a transaction. */
  transaction: v.optional(transaction),
  /** The caller's next calls. Only calls without `once` travel together. */
  more: v.optional(v.array(call)),
  /** Whether the host must refuse the request if it has forgotten the first call. An empty argument
   * is then one that was left out, because the host may still have it. Not for 0.3.0. */
  isQuestion: v.optional(v.boolean()),
  /** Set by the host: the request has come on the topic of its method (method-topics.ts). */
  isLimited: v.optional(v.boolean()),
});

/** One attempt of a caller's oldest calls of an entity. */
export type Request = v.InferOutput<typeof request>;

const notice = v.object({
  id: v.string(),
  transaction: v.string(),
  /** `stored` and `undone` promise that no commit of the transaction is under way, or will ever be
   * sent. After a commit that is in doubt, the state is `unknown`. */
  state: v.picklist(['running', 'stored', 'undone', 'unknown']),
  /** The entity's last step that was stored. */
  lastStep: v.optional(v.string()),
});

/** What a transaction tells an entity that it holds. */
export type Notice = v.InferOutput<typeof notice>;

/** The schema of a message with notices. Its reply has the `waiting` of each entity. */
export const notices = v.object({ notices: v.array(notice) });

/** An entity that a transaction may hold, and how a notice reaches it. */
export interface Held {
  readonly address: string;
  readonly id: string;
  readonly topic: string;
  readonly owner: string;
}

/** What one nested call has written to one entity. Only the outermost host stores it. */
export interface Step {
  readonly id: string;
  /** The entity's step on which this step has run; undefined: it has run on the stored state. */
  readonly after: string | undefined;
  readonly changes: readonly Change[];
  readonly guard: Condition;
}

/** An entity's part in a transaction. */
export interface Part {
  readonly held: Held;
  /** Missing if the call has had no outcome, so that nothing of it was seen. */
  readonly fence?: Condition;
  /** Missing if nothing is to be stored, as after a throw. The entity still needs the notices. */
  readonly step?: Step | undefined;
}

/** How a transaction is to run again. */
export type Repeat = 'alike' | 'serially';

/** The end of an attempt. With `again`, the caller repeats it; the code TIMEOUT then means that it
 * may have been stored. With `repeat`, the transaction of the calling method must run again.
 * `isHeldBack` says that the failure comes from a suspect that has crashed hosts. */
export type Outcome = (
  | { readonly result: Uint8Array }
  | { readonly failed: Failure; readonly isHeldBack?: boolean }
  | { readonly again: Failure }
  | { readonly repeat: Repeat }
) & { readonly parts?: readonly Part[] };

/** The outcome of a request's first call, with the id of the host and the time on its clock. */
export type Reply = Outcome & {
  readonly host: string;
  readonly now: number;
  /** The outcomes of the next calls. Those without one go on, unless an earlier call has got
   * `again`, which then holds for them too. Only a host of 0.3.0 leaves this out. */
  readonly more?: readonly Outcome[];
};

/** The outcome of an attempt that did nothing. A caller whose time ends gets this reason. */
export function again(message: string): Outcome {
  return { again: { code: 'UNREACHABLE', message } };
}

/** The outcome of an attempt at a host that does not own the shard, or is giving it up. */
export const notHere = again('the owner of the entity is changing');

/** Begins the reason of an attempt that has waited for its entity in vain. */
export const busyMark = 'the entity is busy';

/** The outcome of a question about a call that the host does not work on. */
export const unknownCall = {
  again: { code: 'UNREACHABLE', message: 'its owner does not have the call' },
  isUnknown: true,
} as const;

/** A request that every host refuses at once, because it names no host. */
export const receiptRequest: Request = {
  ...{ id: 'receipt', method: '', argument: new Uint8Array(), caller: '', call: 0, attempt: 0 },
  ...{ once: null, isInDoubt: false, keepMillis: 0, token: 0, host: '', notAfter: 0, waiting: [] },
};

/** How many running methods wait for the message with this data. Any may wait for a notice. */
export function depthOf(data: unknown): number {
  const { chain, waiting, notices } = Object(data);
  if (notices !== undefined) return Number.POSITIVE_INFINITY;
  const ids = chain ?? waiting;
  return Array.isArray(ids) ? ids.length : 0;
}

/** Encodes an argument, a result or a stored value. @throws QuorateError BAD_REQUEST, TOO_LARGE */
export function encoded(value: unknown, name: string): Uint8Array {
  const bytes = encodeWhole(value, name);
  if (bytes.length <= valueBytesMax) return copied(bytes);
  const message = `${name} has ${bytes.length} bytes, and may have ${valueBytesMax}`;
  throw new QuorateError('TOO_LARGE', message);
}
