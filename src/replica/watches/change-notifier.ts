/**
 * Notifies clients of changes after each slice of applied entries: records appended to a stream,
 * and changes of watched keys.
 */

import type { Machine } from '../../machine/machine.js';
import type { ClientWatches, ReplicaApi, WatchListener } from '../api.js';
import type { LocalReadsDeps } from '../reads/local-reads.js';
import { StreamChanges } from '../reads/stream-changes.js';
import { KeyWatches } from './key-watches.js';

type CommandListener = Parameters<ReplicaApi['onApplied']>[0];

/** The notifications of one server. */
export class ChangeNotifier implements Pick<ReplicaApi, 'watches' | 'onApplied'> {
  readonly streams: StreamChanges;
  readonly #keys: KeyWatches;
  readonly #commands = new Set<CommandListener>();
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

  onApplied(applied: CommandListener): () => void {
    this.#commands.add(applied);
    return () => void this.#commands.delete(applied);
  }

  /** A command was applied, and nobody has its reply yet. */
  readonly commandApplied: CommandListener = (reply, entry) => {
    if (this.#commands.size > 0) for (const applied of this.#commands) applied(reply, entry);
  };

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
