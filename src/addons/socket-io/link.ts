/**
 * Connects the adapters of one program to those of the others, by one topic: notes for all of them,
 * and questions to all of them.
 *
 * Invariants: a question ends with the answer of every member that runs an adapter, or with an
 * error. A note that is too large is refused before anybody gets it.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { messageBytesMax } from '../../service/model/limits.ts';
import { type Member, Peers, probe, version } from './peers.ts';

/** The pause before a question is repeated, milliseconds. */
const retryMillis = 50;

/** The most bytes that the encoding of a message adds to one value or name. */
const valueBytes = 16;

/** The values of a note are this deep at most: in a list, in its target. */
const noteDepth = 3;

/** What one adapter tells or asks the others of its namespace. */
export interface Note {
  readonly type: string;
  readonly namespace: string;
  /** The adapter that has sent it, which has already served its own clients. */
  readonly sender: string;
}

/** An adapter, as the link sees it. */
export interface Receiver {
  readonly id: string;
  /** @returns the answer, if the note is a question */
  received(note: never, from: string): unknown;
}

export class Link {
  readonly fleet: Member;
  readonly topic: string;
  readonly onError: (error: unknown) => void;
  /** The adapters by namespace. A program may have several servers of Socket.IO. */
  readonly #adapters = new Map<string, Set<Receiver>>();
  /** Null: the program has no adapter now. */
  #peers: Peers | null = null;
  #stop = (): void => {};

  constructor(fleet: Member, topic: string, onError: (error: unknown) => void) {
    this.fleet = fleet;
    this.topic = topic;
    this.onError = onError;
  }

  add(namespace: string, adapter: Receiver): void {
    if (this.#adapters.size === 0) this.#start();
    this.#adapters.getOrInsertComputed(namespace, () => new Set()).add(adapter);
  }

  remove(namespace: string, adapter: Receiver): void {
    const adapters = this.#adapters.get(namespace);
    if (!adapters?.delete(adapter) || adapters.size > 0) return;
    this.#adapters.delete(namespace);
    if (this.#adapters.size === 0) this.#stop();
  }

  /** Sends a note to all adapters. @throws RangeError if it does not fit into a message */
  tell(note: Note): void {
    assertFits(note);
    this.fleet.broadcast(this.topic, note).catch(this.onError);
  }

  /**
   * Runs `ask` for each member with an adapter, this one too.
   * @param ask gets a function that asks this member, and returns the answers of its adapters
   * @param isRepeatable whether a question may be asked again that may have been heard
   */
  async askAll(
    ask: (call: (note: Note) => Promise<unknown[]>) => Promise<unknown>,
    timeoutMillis: number,
    isRepeatable = true,
  ): Promise<void> {
    const signal = AbortSignal.timeout(timeoutMillis);
    const peers = this.#peers;
    if (peers === null) return;
    // Without a wait, a question keeps its place among the program's events.
    if (peers.listed !== null)
      await Promise.race([peers.listed, pause(timeoutMillis, null, { ref: false })]);
    if (peers.listed !== null) throw new Error('this program has not joined its fleet yet');
    const repeated = ['UNREACHABLE', 'OVERLOADED', ...(isRepeatable ? ['DISCONNECTED'] : [])];
    const call = async (name: string, note: Note): Promise<unknown[]> => {
      for (; peers.names.has(name); await pause(retryMillis)) {
        try {
          return await this.fleet.call(name, this.topic, note, { signal, timeoutMillis });
        } catch (error) {
          const { code = '' } = error as { code?: string };
          if (code === 'NOT_FOUND' || code === 'STOPPING') break;
          if (peers.names.has(name) && !repeated.includes(code)) throw error;
        }
      }
      return [];
    };
    await Promise.all([...peers.names].map((name) => ask((note) => call(name, note))));
  }

  readonly #received = (note: Note, from: string): Promise<unknown[]> | unknown[] | string => {
    if (note?.type === probe.type) return version;
    const others = [...(this.#adapters.get(note?.namespace) ?? [])].filter(
      ({ id }) => id !== note.sender,
    );
    const answers = others.map((adapter) => adapter.received(note as never, from));
    return answers.some((answer) => answer instanceof Promise) ? Promise.all(answers) : answers;
  };

  #start(): void {
    const { fleet, topic, onError } = this;
    const removeHandler = fleet.handle(topic, this.#received);
    try {
      this.#peers = new Peers(fleet, topic, onError);
    } catch (error) {
      removeHandler();
      throw error;
    }
    const lost = 'events of other programs may not have reached the clients of this one';
    const removeListener = fleet.onGap(() => onError(new Error(lost)));
    this.#stop = () => {
      removeHandler();
      removeListener();
      this.#peers?.stop();
      this.#peers = null;
    };
  }
}

/** @throws RangeError with the code TOO_LARGE if a note may not fit into a message */
export function assertFits(note: Note): void {
  const bytes = bytesOf(note, noteDepth);
  if (bytes <= messageBytesMax) return;
  const size = `it has about ${bytes} bytes, and may have ${messageBytesMax}`;
  throw Object.assign(new RangeError(`the event was sent to nobody: ${size}`), {
    code: 'TOO_LARGE',
  });
}

/** The most bytes that a value takes in a message. The fleet finds the exact size too, but reports
 * it in a later turn, when the clients of this program have the event already. */
function bytesOf(value: unknown, depth: number): number {
  if (typeof value === 'string' || ArrayBuffer.isView(value) || value instanceof ArrayBuffer) {
    return valueBytes + Buffer.byteLength(value as string);
  }
  if (typeof value !== 'object' || value === null || depth === 0) return valueBytes;
  const parts = Array.isArray(value) ? value : Object.values(value);
  const names = Array.isArray(value) ? 0 : parts.length;
  return parts.reduce((sum, part) => sum + bytesOf(part, depth - 1), valueBytes * (1 + names));
}
