/**
 * Connects the adapters of one program to those of the others: the topics of rooms, the list of
 * members, and questions to all of them.
 *
 * Invariant: a question ends with the answer of every member that runs, or with an error.
 */

import { hash } from 'node:crypto';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import type { Fleet } from '../types/fleet-shapes.ts';

/** The pause before a question is repeated, milliseconds. */
const retryMillis = 50;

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
  readonly fleet: Fleet;
  readonly topic: string;
  readonly onError: (error: unknown) => void;
  /** The adapters by namespace. A program may have several servers of Socket.IO. */
  readonly #adapters = new Map<string, Set<Receiver>>();
  /** The topics of the rooms with clients here, and how many adapters have each. */
  readonly #rooms = new Map<string, { count: number; readonly remove: () => void }>();
  readonly #members = new Set<string>();
  /** Resolves when `#members` is complete for the first time; null: it is. */
  #listed: Promise<void> | null = null;
  #stop = (): void => {};

  constructor(fleet: Fleet, topic: string, onError: (error: unknown) => void) {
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

  /** The topic of a room. It is a hash, because a room may have any name, of any length. */
  topicOf(namespace: string, room: unknown): string {
    const digest = hash('sha256', JSON.stringify([namespace, room]), 'base64url');
    return `${this.topic}/${digest.slice(0, 22)}`;
  }

  /** Counts an adapter that gets its first client in a room (1), or loses its last (-1). */
  count(topic: string, change: 1 | -1): void {
    const make = () => ({ count: 0, remove: this.fleet.handle(topic, this.#received) });
    const room = this.#rooms.getOrInsertComputed(topic, make);
    room.count += change;
    if (room.count > 0) return;
    room.remove();
    this.#rooms.delete(topic);
  }

  /**
   * Runs `ask` for each member, this one too.
   * @param ask gets a function that asks this member, and returns the answers of its adapters
   * @param isRepeatable whether a question may be asked again that may have been heard
   */
  async askAll(
    ask: (call: (note: Note) => Promise<unknown[]>) => Promise<unknown>,
    timeoutMillis: number,
    isRepeatable = true,
  ): Promise<void> {
    const signal = AbortSignal.timeout(timeoutMillis);
    // Without a wait, a question keeps its place among the program's events.
    if (this.#listed !== null)
      await Promise.race([this.#listed, pause(timeoutMillis, null, { ref: false })]);
    if (this.#listed !== null) throw new Error('this program has not joined its fleet yet');
    const repeated = ['UNREACHABLE', 'OVERLOADED', ...(isRepeatable ? ['DISCONNECTED'] : [])];
    const call = async (name: string, note: Note): Promise<unknown[]> => {
      for (; this.#members.has(name); await pause(retryMillis)) {
        try {
          return await this.fleet.call(name, this.topic, note, { signal, timeoutMillis });
        } catch (error) {
          const { code = '' } = error as { code?: string };
          if (code === 'NOT_FOUND' || code === 'STOPPING') break;
          if (this.#members.has(name) && !repeated.includes(code)) throw error;
        }
      }
      return [];
    };
    await Promise.all([...this.#members].map((name) => ask((note) => call(name, note))));
  }

  readonly #received = (note: Note, from: string): Promise<unknown[]> | unknown[] => {
    if (typeof note?.namespace !== 'string') {
      this.onError(new Error(`${from} has another version of the adapter: no events cross`));
    }
    const others = [...(this.#adapters.get(note?.namespace) ?? [])].filter(
      ({ id }) => id !== note.sender,
    );
    const answers = others.map((adapter) => adapter.received(note as never, from));
    return answers.some((answer) => answer instanceof Promise) ? Promise.all(answers) : answers;
  };

  #start(): void {
    const { fleet, topic, onError } = this;
    const removeHandler = fleet.handle(topic, this.#received);
    const lost = 'events of other programs may not have reached the clients of this one';
    const removeListener = fleet.onGap(() => onError(new Error(lost)));
    const watch = fleet.watchMembers();
    this.#stop = () => {
      removeHandler();
      removeListener();
      watch.close();
      this.#members.clear();
    };
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#listed = promise;
    const listed = (): void => {
      if (this.#listed === promise) this.#listed = null;
      resolve();
    };
    const follow = async (): Promise<void> => {
      for await (const { type, member } of watch) {
        if (type === 'fail' || type === 'leave') this.#members.delete(member.name);
        else this.#members.add(member.name);
        // All members that run come in one turn of the event loop.
        if (this.#listed !== null) void nextTurn().then(listed);
      }
    };
    follow().catch(onError);
  }
}
