/**
 * Runs a program's handlers of messages.
 *
 * Invariant: no handler harms the program, or the handlers of other topics. Errors are caught, and
 * the messages whose handlers have not returned yet have a limit, of which a topic gets only a
 * part. Messages that running handlers wait for get further parts, so those handlers can end.
 */

import { type ErrorCode, QuorateError } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type { ProgramMessage } from '../../../proto/generated/quorate/v1/quorate.ts';
import { inSet, prefixOfSet } from '../../model/entity-names.ts';
import { decodeValue, encodeValue } from '../support/structured.ts';
import type { MessageHandler } from '../types/fleet-shapes.ts';
import type { Workload } from './workload.ts';

/** The longest text of a handler's error that is sent to its caller, characters. */
const errorLengthMax = 4096;

/** The most other properties of that error, and the most bytes of them all. */
const propertiesMax = 64;
const propertyBytesMax = 4096;

/** A reply nests those properties less deeply than this, which counts towards the limit of
 * depth. */
const levelsAbove = 8;

/** Messages of this depth share their room with deeper ones. Each depth may exceed the limit of
 * memory by one message. */
const depthMax = 7;

/** Why a handler gave no result. For HANDLER_FAILED, `cause` has what it threw, with the own
 * properties of that error. */
export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly cause?: { readonly name: string; readonly message: string; readonly code?: string };
}

/** Receives the end of a handler. */
export interface HandlerEnd {
  returned(value: unknown): void;
  failed(failure: Failure): void;
  /** Whether a caller waits. @default the message is a broadcast */
  readonly awaitsAnswer?: true;
}

/** The memory of a message, bytes. The addition stands for its objects. */
export function bytesOf({ topic, data }: ProgramMessage): number {
  return 256 + topic.length + data.length;
}

/** Gets the error for which a topic gets no messages. */
type Refused = (error: QuorateError) => void;

/** Tells how many running handlers wait for the message with this data. */
type DepthOf = (data: unknown) => number;

/** What the library's own handlers may add to their topic. */
export interface TopicHooks {
  readonly refused?: Refused;
  readonly depthOf?: DepthOf;
  /** Whether the handler mostly waits for its turn, so that its time says nothing of the
   * program. */
  readonly isUntimed?: true;
  /** For the topic of a set of entities: handles the calls of the topics that begin with it.
   * @param subtopic the rest of such a topic */
  readonly below?: (data: unknown, subtopic: string, user: string | null) => unknown;
}

interface Topic extends TopicHooks {
  readonly name: string;
  readonly handler: MessageHandler<never>;
  /** The memory of the messages whose handlers have not returned, by their depth. */
  readonly bytes: number[];
}

export class Handlers {
  readonly #self: string;
  readonly #bytesMax: number;
  readonly #workload: Workload;
  readonly #topics = new Map<string, Topic>();
  /** The sum of `bytes` over `#topics`. */
  #bytes = 0;
  /** The handlers that have not returned, each with a promise for the end. */
  readonly #running = new Map<HandlerEnd, Promise<void>>();
  #counts = { errors: 0, dropped: 0 };

  /** @param self the name of this program, for errors */
  constructor(self: string, bytesMax: number, workload: Workload) {
    this.#workload = workload;
    this.#self = self;
    this.#bytesMax = bytesMax;
  }

  get topics(): Iterable<string> {
    return this.#topics.keys();
  }

  get hasTopics(): boolean {
    return this.#topics.size > 0;
  }

  refusedOf(name: string): Refused | undefined {
    return this.#topics.get(name)?.refused;
  }

  /** Tells those who have asked for it that their topics get no messages. */
  refuseAll(error: QuorateError): void {
    for (const { refused } of [...this.#topics.values()]) refused?.(error);
  }

  /** The figures for the server's metrics. The counts begin anew. */
  report() {
    const counts = this.#counts;
    this.#counts = { errors: 0, dropped: 0 };
    return { ...counts, handlerBytes: this.#bytes };
  }

  /** Resolves when the handlers that run now have returned. */
  async settled(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  /** Tells the callers of the handlers that still run that no result will come. */
  abandon(): void {
    const failure = {
      code: 'DISCONNECTED',
      message: `${this.#self} stopped before it answered`,
    } as const;
    for (const end of this.#running.keys()) if (end.awaitsAnswer) end.failed(failure);
  }

  /** @returns a function that removes the handler, and tells whether it was still there */
  add(name: string, handler: MessageHandler<never>, hooks: TopicHooks): () => boolean {
    if (this.#topics.has(name)) {
      throw new QuorateError('CONFLICT', `the topic "${name}" has a handler: remove that first`);
    }
    const topic = { ...hooks, name, handler, bytes: Array<number>(depthMax + 1).fill(0) };
    this.#topics.set(name, topic);
    return () => {
      if (this.#topics.get(name) !== topic) return false;
      for (const bytes of topic.bytes) this.#bytes -= bytes;
      return this.#topics.delete(name);
    };
  }

  /** Begins the handler of a message. Never throws. */
  run(message: ProgramMessage, end: HandlerEnd): void {
    const name = message.topic;
    const topic = this.#topics.get(name) ?? this.#topicAbove(name);
    if (topic === undefined) {
      return end.failed({
        code: 'NOT_FOUND',
        message: `${this.#self} has no handler of "${name}"`,
      });
    }
    const threw = (error: unknown): void => end.failed(this.failureOf(name, error));
    const beganAtMillis = this.#workload.clock.monotonicMillis();
    let result: unknown;
    try {
      // Data is decoded early only for its depth, so that a refusal in a flood stays cheap.
      const data = topic.depthOf && decodeValue(message.data);
      const depth = Math.min(topic.depthOf?.(data) ?? 0, depthMax);
      if (!this.#hasRoom(topic, depth)) return end.failed(this.#overloaded(name));
      const value = (data ?? decodeValue(message.data)) as never;
      const user = message.user ?? null;
      result =
        name === topic.name
          ? topic.handler(value, message.name, user)
          : topic.below?.(value, name.slice(topic.name.length), user);
      if (typeof (result as PromiseLike<unknown> | null)?.then === 'function') {
        const release = this.#hold(topic, message, depth, end);
        const ended = (): void => {
          release();
          this.#ran(topic, beganAtMillis);
        };
        this.#running.set(end, Promise.resolve(result).then(end.returned, threw).finally(ended));
        return;
      }
    } catch (error) {
      this.#ran(topic, beganAtMillis);
      return threw(error);
    }
    this.#ran(topic, beganAtMillis);
    end.returned(result);
  }

  /** Describes what the handler of a topic threw, which may be any value. */
  failureOf(name: string, error: unknown): Failure {
    this.#counts.errors += 1;
    return failureOf(`the handler of "${name}" on ${this.#self}`, error);
  }

  #ran({ name, isUntimed }: Topic, beganAtMillis: number): void {
    if (isUntimed) return;
    this.#workload.ran(name, this.#workload.clock.monotonicMillis() - beganAtMillis);
  }

  #topicAbove(name: string): Topic | undefined {
    const place = inSet(name);
    const topic = place === null ? undefined : this.#topics.get(prefixOfSet(place.set));
    return topic?.below && topic;
  }

  /** A topic may take as much as it leaves free, so that one whose handlers hang leaves half. So
   * may each of its depths. */
  #hasRoom({ bytes }: Topic, depth: number): boolean {
    const used = bytes[depth] as number;
    return used === 0 || used < this.#bytesMax - this.#bytes;
  }

  #overloaded(name: string): Failure {
    this.#counts.dropped += 1;
    const message = `too many handlers of "${name}" on ${this.#self} have not returned yet`;
    return { code: 'OVERLOADED', message };
  }

  /** Counts a message whose handler runs. @returns a function for the end of the handler */
  #hold(topic: Topic, message: ProgramMessage, depth: number, end: HandlerEnd): () => void {
    const count = (bytes: number): void => {
      topic.bytes[depth] = (topic.bytes[depth] as number) + bytes;
      if (this.#topics.get(topic.name) === topic) this.#bytes += bytes;
    };
    const bytes = bytesOf(message);
    count(bytes);
    return () => {
      count(-bytes);
      this.#running.delete(end);
    };
  }
}

/** Describes what a program's code threw. @param subject names that code */
export function failureOf(subject: string, error: unknown): Failure {
  const cause = causeOf(error);
  const message = `${subject} failed: ${oneLine(cause.message, errorLengthMax)}`;
  return { code: 'HANDLER_FAILED', message, cause };
}

function causeOf(error: unknown): NonNullable<Failure['cause']> {
  const text = (value: unknown): string => String(value).slice(0, errorLengthMax).toWellFormed();
  try {
    const { name = 'Error', message = error, code } = Object(error);
    const named = { name: text(name), message: text(message) };
    return { ...propertiesOf(error), ...named, ...(code != null && { code: text(code) }) };
  } catch {
    return { name: 'Error', message: 'it threw a value that has no text' };
  }
}

/** Copies of the own properties of an error. One that cannot be sent, or is too large, is left out,
 * because the caller must learn of the error all the same. */
function propertiesOf(error: unknown): object {
  const copies = {};
  if (typeof error !== 'object' || error === null || Array.isArray(error)) return copies;
  let bytesLeft = propertyBytesMax;
  for (const key of Object.keys(error).slice(0, propertiesMax)) {
    if (['name', 'message', 'code', 'stack'].includes(key)) continue;
    try {
      let nested: unknown = { [key]: Reflect.get(error, key) };
      for (let level = 0; level < levelsAbove; level++) nested = [nested];
      const bytes = encodeValue(nested, key);
      if (bytes.length > bytesLeft) continue;
      bytesLeft -= bytes.length;
      Object.assign(copies, (decodeValue(bytes) as unknown[]).flat(levelsAbove)[0]);
    } catch {
      // The property holds a function, a cycle or the like, or its getter throws.
    }
  }
  return copies;
}
