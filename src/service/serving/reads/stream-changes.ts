/**
 * Notifies the readers of streams after each batch of applied entries: subscribers to one stream,
 * subscribers to a prefix, and consumers that wait for a record. Only streams and groups that
 * have changed cost time.
 *
 * Invariant: while a group has records for its consumers and is not paused, some waiting consumer
 * is woken.
 */

import type { Timer } from '../../../core/base/clock.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { GroupName } from '../../model/data.ts';
import type { PrefixPosition } from '../../proto/client/client-messages.ts';
import type { Machine } from '../../state/machine.ts';
import type { PrefixCursor, ReplicaApi } from '../api.ts';
import { LongReads } from './long-read.ts';
import { PrefixReader, type PrefixReaderDeps } from './prefix-reader.ts';

/** If woken consumers have not taken their records after this time, further consumers are woken;
 * milliseconds. */
const wakeAgainMillis = 50;

type StreamChangesDeps = PartDeps<'clock'> & Pick<PrefixReaderDeps, 'serving'>;

/** The consumers of one group that wait at this server, the longest wait first. */
interface Waiters {
  readonly name: GroupName;
  readonly wakes: Set<() => void>;
  /** How many consumers were woken since the group's backlog last shrank, and that backlog in
   * records. */
  woken: number;
  waiting: number;
}

/** Wakes the subscribers and consumers of the streams that have changed. */
export class StreamChanges
  implements Pick<ReplicaApi, 'onAppended' | 'readPrefix' | 'onDeliverable'>
{
  readonly #deps: StreamChangesDeps;
  readonly #reads: LongReads;
  readonly #listeners = new Map<string, Set<() => void>>();
  readonly #prefixes = new Set<PrefixReader>();
  /** The waiting consumers, by stream and group. */
  readonly #groups = new Map<string, Map<string, Waiters>>();
  /** The consumers that still wait although their group has records. */
  readonly #passedOver = new Set<Waiters>();
  #wakeAgain: Timer | null = null;
  /** The current state machine; null while this server is in no cluster yet. */
  #machine: Machine | null = null;

  constructor(deps: StreamChangesDeps) {
    this.#deps = deps;
    this.#reads = new LongReads(deps.clock);
  }

  get hasListeners(): boolean {
    return this.#listeners.size + this.#prefixes.size + this.#groups.size > 0;
  }

  onAppended(stream: string, changed: () => void): () => void {
    const listeners = this.#listeners.getOrInsertComputed(stream, () => new Set()).add(changed);
    return () => {
      if (listeners.delete(changed) && listeners.size === 0) this.#listeners.delete(stream);
    };
  }

  readPrefix(prefix: string, position: PrefixPosition, changed: () => void): PrefixCursor {
    const { serving } = this.#deps;
    const reader = new PrefixReader(prefix, position, { serving, changed });
    this.#prefixes.add(reader);
    return {
      read: (limit, answer, isWanted) =>
        this.#reads.run({ answer, isWanted }, (read) => reader.read(limit, read)),
      heldBytes: () => reader.heldBytes,
      stop: () => void this.#prefixes.delete(reader),
    };
  }

  onDeliverable({ stream, group }: GroupName, wake: () => void): () => void {
    const empty = { name: { stream, group }, wakes: new Set<() => void>(), woken: 0, waiting: 0 };
    const ofStream = this.#groups.getOrInsertComputed(stream, () => new Map());
    const waiters = ofStream.getOrInsert(group, empty);
    waiters.wakes.add(wake);
    this.#wake(waiters);
    return () => {
      if (waiters.wakes.delete(wake)) this.#dropIfEmpty(waiters);
    };
  }

  /**
   * Notifies the readers of the streams that changed. Call it after each batch of applied entries.
   */
  applied(): void {
    const streams = this.#machine?.streams.takeChanged() ?? [];
    this.#changed(streams);
    for (const reader of this.#prefixes) reader.notifiedUpTo(this.#machine?.appliedIndex ?? 0);
    this.#wakeGroupsOf(streams);
    for (const { stream, group } of this.#machine?.groups.takeChanged() ?? []) {
      const waiters = this.#groups.get(stream)?.get(group);
      if (waiters !== undefined) this.#wake(waiters);
    }
  }

  /** Replaces the machine, after a snapshot was installed: any stream may have changed. */
  renewed(machine: Machine): void {
    this.#machine = machine;
    if (!this.hasListeners) return;
    for (const reader of this.#prefixes) reader.renewed();
    this.#deps.clock.afterTurn(() => {
      this.#changed([...this.#listeners.keys()]);
      this.applied();
      this.#wakeGroupsOf([...this.#groups.keys()]);
    });
  }

  #changed(streams: readonly string[]): void {
    for (const reader of this.#prefixes) reader.changed(streams);
    if (this.#listeners.size === 0) return;
    for (const stream of streams) {
      for (const changed of [...(this.#listeners.get(stream) ?? [])]) changed();
    }
  }

  #wakeGroupsOf(streams: readonly string[]): void {
    for (const stream of streams) {
      for (const waiters of this.#groups.get(stream)?.values() ?? []) this.#wake(waiters);
    }
  }

  /** Wakes one consumer for each waiting record of a group. Each further consumer would write a log
   * entry in vain. If the group does not exist, all consumers are woken, and learn that from their
   * next command. */
  #wake(waiters: Waiters): void {
    const state = this.#machine?.groups.state(waiters.name);
    const waiting = state?.isPaused ? 0 : (state?.waiting ?? Number.POSITIVE_INFINITY);
    if (waiting < waiters.waiting) waiters.woken = 0;
    waiters.waiting = waiting;
    for (const wake of waiters.wakes) {
      if (waiters.woken >= waiting) break;
      waiters.woken += 1;
      waiters.wakes.delete(wake);
      wake();
    }
    if (this.#dropIfEmpty(waiters) || waiting === 0) return;
    this.#passedOver.add(waiters);
    this.#wakeAgain ??= this.#deps.clock.after(wakeAgainMillis, this.#again);
  }

  /** @returns whether no consumer of the group waits any more */
  #dropIfEmpty(waiters: Waiters): boolean {
    if (waiters.wakes.size > 0) return false;
    const { stream, group } = waiters.name;
    const ofStream = this.#groups.get(stream);
    if (ofStream?.get(group) === waiters) ofStream.delete(group);
    if (ofStream?.size === 0) this.#groups.delete(stream);
    return true;
  }

  readonly #again = (): void => {
    this.#wakeAgain = null;
    const all = [...this.#passedOver];
    this.#passedOver.clear();
    for (const waiters of all) {
      waiters.woken = 0;
      this.#wake(waiters);
    }
  };
}
