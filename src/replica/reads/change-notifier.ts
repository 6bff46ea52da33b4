/**
 * Notifies clients of changes after each slice of applied entries: records appended to a stream,
 * and changes of watched keys.
 */

import type { Machine } from '../../machine/machine.js';
import type { ClientWatches, ReplicaApi, WatchListener } from '../api.js';
import { KeyWatches } from './key-watches.js';
import type { LocalReadsDeps } from './local-reads.js';

/** The notifications of one server. */
export class ChangeNotifier implements Pick<ReplicaApi, 'onAppended' | 'watches'> {
  /** The listeners of each stream, and its `nextSeq` when they were last called. */
  readonly #listeners = new Map<string, Set<() => void>>();
  readonly #reportedNextSeq = new Map<string, number>();
  readonly #keys: KeyWatches;
  /** Null: this server is in no cluster yet. */
  #machine: Machine | null = null;

  constructor({ clock, serving }: LocalReadsDeps) {
    this.#keys = new KeyWatches({
      clock,
      book: () => this.#machine?.keyChanges ?? null,
      error: () => {
        const member = serving();
        return member.ok ? null : member.error;
      },
    });
  }

  onAppended(stream: string, changed: () => void): () => void {
    const listeners = this.#listeners.get(stream) ?? new Set();
    this.#listeners.set(stream, listeners);
    listeners.add(changed);
    return () => {
      listeners.delete(changed);
      if (listeners.size > 0) return;
      this.#listeners.delete(stream);
      this.#reportedNextSeq.delete(stream);
    };
  }

  watches(listener: WatchListener): ClientWatches {
    return this.#keys.of(listener);
  }

  /** A slice of entries was applied. */
  applied(): void {
    for (const [stream, listeners] of this.#listeners) {
      const nextSeq = this.#machine?.stream(stream)?.nextSeq ?? 1;
      if (this.#reportedNextSeq.get(stream) === nextSeq) continue;
      this.#reportedNextSeq.set(stream, nextSeq);
      for (const changed of [...listeners]) changed();
    }
    this.#keys.applied();
  }

  /** Replaces the machine, after a snapshot was installed. */
  renewed(machine: Machine): void {
    this.#machine = machine;
    this.#keys.renewed();
  }
}
