/**
 * Knows which members have an adapter of one topic. Each of them has a tag, which its server shows
 * to all, so the list is complete without an answer from any program.
 *
 * Invariant: no question waits for a member without an adapter.
 */

import { hash } from 'node:crypto';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import type { Fleet } from '../../service/client/types/fleet-shapes.ts';

/** The version of the notes between adapters. Those of release 0.3.0 have none, and no tag. */
export const version = '2';

/** Asks for the version. No namespace has the empty name, so no adapter acts on this note. */
export const probe = { type: 'version', namespace: '', sender: '' } as const;

/** A member may start its adapter long after it has joined, so it is probed again after half the
 * time for which it is known. These are the limits of that pause, milliseconds. */
const probeMillisMin = 1000;
const probeMillisMax = 300_000;

/** How often an adapter of another version is reported, milliseconds. */
const reportMillis = 10_000;

/** An embedded server, or a client that has joined. */
export type Member = Fleet & { readonly name: string | null };

/** The members with an adapter, from the start of this program's first adapter to the end of its
 * last. */
export class Peers {
  /** The names of the members that run and have an adapter, also this one. */
  readonly names = new Set<string>();
  /** Resolves when `names` is complete for the first time; null: it is. */
  listed: Promise<void> | null;
  readonly #member: Member;
  readonly #topic: string;
  readonly #onError: (error: unknown) => void;
  /** A hash, because a topic may have characters that the name of a tag may not. */
  readonly #tag: string;
  /** Ends the probes of each member that runs and lacks the tag. */
  readonly #probes = new Map<string, AbortController>();
  readonly #watch: ReturnType<Fleet['watchMembers']>;

  /** @throws QuorateError BAD_REQUEST if the member has no room for one more tag */
  constructor(member: Member, topic: string, onError: (error: unknown) => void) {
    this.#member = member;
    this.#topic = topic;
    this.#onError = onError;
    this.#tag = `socket.io/${hash('sha256', topic).slice(0, 16)}`;
    member.setTags({ [this.#tag]: version });
    this.names.add(member.name as string);
    this.#watch = member.watchMembers();
    const { promise, resolve } = Promise.withResolvers<void>();
    this.listed = promise;
    const listed = (): void => {
      this.listed = null;
      resolve();
    };
    this.#follow(listed).catch(onError);
  }

  stop(): void {
    this.#watch.close();
    this.names.clear();
    try {
      this.#member.setTags({ [this.#tag]: null });
    } catch (error) {
      // A member that has stopped has no tags any more.
      if ((error as { code?: string }).code !== 'STOPPING') throw error;
    }
  }

  async #follow(listed: () => void): Promise<void> {
    try {
      for await (const { type, member } of this.#watch) {
        const { name, tags } = member;
        const runs = type !== 'fail' && type !== 'leave';
        if (name !== this.#member.name) this.#changed(name, runs, tags[this.#tag] === version);
        // All members that run come in one turn of the event loop.
        if (this.listed !== null) void nextTurn().then(listed);
      }
    } finally {
      for (const probes of this.#probes.values()) probes.abort();
    }
  }

  #changed(name: string, runs: boolean, hasTag: boolean): void {
    if (runs && !hasTag && this.#probes.has(name)) return;
    this.#probes.get(name)?.abort();
    this.#probes.delete(name);
    if (runs && hasTag) return void this.names.add(name);
    this.names.delete(name);
    if (!runs) return;
    const probes = new AbortController();
    this.#probes.set(name, probes);
    // It ends when the member changes, or if this program may not send to the topic.
    this.#keepProbing(name, probes.signal).catch(() => {});
  }

  /** Looks for an adapter of another version at a member. Its events of rooms would never come, and
   * nothing else would show that. */
  async #keepProbing(name: string, signal: AbortSignal): Promise<never> {
    const knownSince = performance.now();
    for (;;) {
      const answer = await this.#member.call(name, this.#topic, probe, { signal }).catch(noAnswer);
      signal.throwIfAborted();
      const isOther = answer !== null && answer !== version;
      if (isOther) {
        // It gets this program's events, so its clients' acknowledgements must be counted.
        this.names.add(name);
        const lost = 'its events of rooms do not reach the clients of this program';
        this.#onError(new Error(`${name} has another version of the adapter: ${lost}`));
      }
      const halfMillis = Math.max(probeMillisMin, (performance.now() - knownSince) / 2);
      const millis = isOther ? reportMillis : Math.min(halfMillis, probeMillisMax);
      await pause(millis, null, { signal, ref: false });
    }
  }
}

function noAnswer(error: { code?: string }): null {
  if (error.code === 'PERMISSION_DENIED') throw error;
  return null;
}
