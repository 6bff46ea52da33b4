/**
 * Runs a program's handlers of messages.
 *
 * Invariant: no handler harms the server, or the handlers of other topics. Errors are caught, and
 * the messages whose handlers have not returned yet have a limit, of which a topic gets only a
 * part.
 */

import { type ErrorCode, QuorateError } from '../../base/errors.ts';
import type { Meters } from '../../base/metrics/meters.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { decodeValue } from '../../client/support/structured.ts';
import { bytesOf, type Message } from '../../transport/messages/envelope-codec.ts';
import type { MessageHandler } from './fleet.ts';

/** The longest text of a handler's error that is sent to its caller, characters. */
const errorLengthMax = 4096;

/** Why a handler gave no result. For HANDLER_FAILED, `cause` has what it threw. */
export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly cause?: { readonly name: string; readonly message: string; readonly code?: string };
}

/** Receives the end of a handler. */
export interface HandlerEnd {
  returned(value: unknown): void;
  failed(failure: Failure): void;
}

interface Topic {
  readonly handler: MessageHandler<never>;
  /** The memory of the messages whose handlers have not returned. */
  bytes: number;
}

export class Handlers {
  readonly #self: string;
  readonly #bytesMax: number;
  readonly #counts: Meters['messages'];
  readonly #topics = new Map<string, Topic>();
  /** The sum of `bytes` over `#topics`. */
  #bytes = 0;
  #overflows = 0;

  /** @param self the name of this server, for errors */
  constructor(self: string, bytesMax: number, counts: Meters['messages']) {
    this.#self = self;
    this.#bytesMax = bytesMax;
    this.#counts = counts;
  }

  get usage(): Usage {
    const [used, limit, overflows] = [this.#bytes, this.#bytesMax, this.#overflows];
    return { name: 'message-handlers', unit: 'bytes', used, limit, overflows };
  }

  /** @returns a function that removes the handler */
  add(name: string, handler: MessageHandler<never>): () => void {
    if (this.#topics.has(name)) {
      throw new QuorateError('CONFLICT', `the topic "${name}" has a handler: remove that first`);
    }
    const topic = { handler, bytes: 0 };
    this.#topics.set(name, topic);
    return () => {
      if (this.#topics.get(name) !== topic) return;
      this.#topics.delete(name);
      this.#bytes -= topic.bytes;
    };
  }

  /** Begins the handler of a message. Never throws. */
  run(message: Message, from: string, end: HandlerEnd): void {
    const name = message.topic;
    const topic = this.#topics.get(name);
    if (topic === undefined) {
      return end.failed({
        code: 'NOT_FOUND',
        message: `${this.#self} has no handler of "${name}"`,
      });
    }
    // A topic may take as much as it leaves free, so that one whose handlers hang leaves half.
    if (topic.bytes >= this.#bytesMax - this.#bytes && topic.bytes > 0) {
      this.#overflows += 1;
      this.#counts.dropped += 1;
      const why = `too many handlers of "${name}" on ${this.#self} have not returned yet`;
      return end.failed({ code: 'OVERLOADED', message: why });
    }
    const threw = (error: unknown): void => end.failed(this.failureOf(name, error));
    let result: unknown;
    try {
      result = topic.handler(decodeValue(message.data) as never, from);
      if (typeof (result as PromiseLike<unknown> | null)?.then === 'function') {
        const release = this.#hold(name, topic, bytesOf(message));
        void Promise.resolve(result).finally(release).then(end.returned, threw);
        return;
      }
    } catch (error) {
      return threw(error);
    }
    end.returned(result);
  }

  /** Describes what the handler of a topic threw, which may be any value. */
  failureOf(name: string, error: unknown): Failure {
    this.#counts.handlerErrors += 1;
    const cause = causeOf(error);
    const reason = oneLine(cause.message, errorLengthMax);
    const message = `the handler of "${name}" on ${this.#self} failed: ${reason}`;
    return { code: 'HANDLER_FAILED', message, cause };
  }

  /** Counts a message whose handler runs. @returns a function for the end of the handler */
  #hold(name: string, topic: Topic, bytes: number): () => void {
    topic.bytes += bytes;
    this.#bytes += bytes;
    return () => {
      topic.bytes -= bytes;
      if (this.#topics.get(name) === topic) this.#bytes -= bytes;
    };
  }
}

function causeOf(error: unknown): NonNullable<Failure['cause']> {
  const text = (value: unknown): string => String(value).slice(0, errorLengthMax).toWellFormed();
  try {
    const { name = 'Error', message = error, code } = Object(error);
    return { name: text(name), message: text(message), ...(code != null && { code: text(code) }) };
  } catch {
    return { name: 'Error', message: 'it threw a value that has no text' };
  }
}
