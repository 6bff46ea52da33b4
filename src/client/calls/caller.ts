/**
 * How the client makes every call, and the base of the classes in *-calls.ts. Each class has one
 * group of calls and extends the one before, up to `Client`. A call rejects at once if the client
 * is closed or an argument is wrong. Writes go to the session, all other calls to `Requests`. Each
 * call turns the reply into its result.
 */

import { QuorateError } from '../../base/errors.js';
import { transmissionMillis } from '../../base/transmission-time.js';
import { type Order, withTag } from '../../machine/commands/built-commands.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import type { ClientReply } from '../../wire/client/client-messages.js';
import { encodeCommand } from '../../wire/log/command-codec.js';
import type { ClientCore } from '../core.js';
import type { DoneReply, SharedRecord, Work } from '../link/backlog.js';
import type { Question, RequestLimits } from '../link/requests.js';

type ReplyOf<Type extends ClientReply['type']> = Extract<ClientReply, { readonly type: Type }>;

/** Time limit and abort signal of a call. */
export interface CallLimits {
  readonly timeoutMillis: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** A write with its checked arguments. */
export interface Write<T> {
  readonly order: Order | SharedRecord;
  readonly options: CallLimits;
  /** Turns the reply into a result, or an error to reject with; null: it is no reply to this
   * order. */
  readonly result: (reply: DoneReply, place: number) => T | QuorateError | null;
}

export abstract class Caller {
  /** @internal */
  protected readonly core: ClientCore;

  /** For `connect` and tests; programs call `connect`. @internal */
  constructor(core: ClientCore) {
    this.core = core;
  }

  /** The id of this client's cluster. Another `connect` with this `clusterId` uses the same
   * cluster. Null: no cluster was reached yet. */
  get clusterId(): string | null {
    return this.core.binding.clusterId;
  }

  /** Repeats a request until it is answered. Resolves with the reply of `type`. @internal */
  protected async ask<Type extends ClientReply['type']>(
    question: Question,
    type: Type,
    options: CallLimits,
  ): Promise<ReplyOf<Type>> {
    const isLinearizable = 'consistency' in question && question.consistency === 'linearizable';
    const limits = this.#begin(options, isLinearizable);
    const reply = await this.core.requests.ask(question, limits);
    if (reply.type !== type) throw strange(reply.type);
    return reply as ReplyOf<Type>;
  }

  /**
   * Executes a command once, after all writes that were called before. It is encoded within the
   * call: later changes of the arguments have no effect, and a command that cannot be encoded fails
   * alone. Not `async`: each layer of promises slows appends down measurably.
   * @param make reads the arguments, or throws what is wrong with them
   * @internal
   */
  protected write<T>(make: () => Write<T>): Promise<T> {
    try {
      const { order, options, result } = make();
      const work = order.op === 'record' ? order : orderBytes(order);
      const limits = this.#begin(options, true, lengthOf(work));
      return new Promise((resolve, reject) => {
        const waiter = {
          resolve: (reply: DoneReply, place: number) => {
            const made = result(reply, place);
            if (made === null) reject(strange(reply.kind));
            else if (made instanceof QuorateError) reject(made);
            else resolve(made);
          },
          reject,
          watch: null,
        };
        this.core.session.submit(work, { waiter, limits });
      });
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Prepares a call, follow or watch. @throws QuorateError if the client is closed. @internal */
  protected begin(): void {
    if (this.core.isEnded) throw new QuorateError('STOPPING', closedText);
    this.core.watch();
  }

  #begin(options: CallLimits, asksLeader: boolean, bytes = 0): RequestLimits {
    const { settings, session } = this.core;
    const wayMillis = bytes === 0 ? 0 : transmissionMillis(session.bytes + bytes);
    const { timeoutMillis = settings.timeoutMillis + wayMillis, signal } = options;
    this.begin();
    if (asksLeader) this.core.askedLeader();
    return { deadlineMillis: this.core.runningClock.monotonicMillis() + timeoutMillis, signal };
  }
}

/** For a call that begins now and may need several requests. Returns a function that gives the
 * limits of a further request: the time that the call has left. */
export function remainingLimits(core: ClientCore, limits: CallLimits): () => CallLimits {
  const { runningClock, settings } = core;
  const { timeoutMillis = settings.timeoutMillis, signal } = limits;
  const deadlineMillis = runningClock.monotonicMillis() + timeoutMillis;
  return () => {
    const leftMillis = Math.ceil(deadlineMillis - runningClock.monotonicMillis());
    return { timeoutMillis: Math.max(leftMillis, 1), signal };
  };
}

const closedText = 'this client is closed, and nothing was done: connect again';

function lengthOf(work: Work): number {
  return work instanceof Uint8Array ? work.length : work.record.length;
}

/** The error for a reply that does not match the request. */
export function strange(what: string): QuorateError {
  const message = `the server sent an unexpected reply: "${what}"`;
  return new QuorateError('BAD_REQUEST', message);
}

/** Encodes a command, with room for its session tag. @throws QuorateError TOO_LARGE */
function orderBytes(order: Order): Uint8Array {
  try {
    return encodeCommand(withTag(order));
  } catch (error) {
    // All other errors were found when the arguments were read.
    if (!(error instanceof WireError)) throw error;
    throw new QuorateError('TOO_LARGE', `the write cannot be sent: ${error.message}`);
  }
}
