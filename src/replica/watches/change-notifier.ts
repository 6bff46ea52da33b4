/**
 * Notifies clients of changes after each slice of applied entries: records appended to a stream,
 * and changes of watched keys.
 */

import type { Machine } from '../../machine/machine.js';
import type { ClientWatches, ReplicaApi, WatchListener } from '../api.js';
import type { LocalReadsDeps } from '../reads/local-reads.js';
import { StreamChanges } from '../reads/stream-changes.js';
import { KeyWatches } from './key-watches.js';

/** The notifications of one server. */
export class ChangeNotifier implements Pick<ReplicaApi, 'watches'> {
  readonly streams: StreamChanges;
  readonly #keys: KeyWatches;
  /** Null: this server is in no cluster yet. */
  #machine: Machine | null = null;

  constructor({ clock, serving }: LocalReadsDeps) {
    this.streams = new StreamChanges({ clock, serving });
    this.#keys = new KeyWatches({
      clock,
      book: () => this.#machine?.keyChanges ?? null,
      error: () => {
        const member = serving();
        return member.ok ? null : member.error;
      },
    });
  }

  watches(listener: WatchListener): ClientWatches {
    return this.#keys.of(listener);
  }

  /** A slice of entries was applied. */
  applied(): void {
    this.streams.applied();
    this.#keys.applied();
  }

  /** Replaces the machine, after a snapshot was installed. */
  renewed(machine: Machine): void {
    this.#machine = machine;
    this.streams.renewed(machine);
    this.#keys.renewed();
  }
}
