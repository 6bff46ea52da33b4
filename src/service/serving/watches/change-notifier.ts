/**
 * Notifies clients of changes after each batch of applied entries: records appended to a stream,
 * changes of watched keys, and changes of users and roles.
 */

import type { AuthState } from '../../state/commands/auth-commands.ts';
import type { Machine } from '../../state/machine.ts';
import type { ClientWatches, ReplicaApi, WatchListener } from '../api.ts';
import type { LocalReadsDeps } from '../reads/local-reads.ts';
import { StreamChanges } from '../reads/stream-changes.ts';
import { KeyWatches } from './key-watches.ts';

/** Tells the clients of one server about applied changes of streams, keys, users and roles. */
export class ChangeNotifier implements Pick<ReplicaApi, 'watches'> {
  readonly streams: StreamChanges;
  readonly #keys: KeyWatches;
  readonly #authListeners = new Set<() => void>();
  /** Users and roles as they were when the listeners were last called, and the version of the state
   * machine, which decides whether programs show their users. */
  #auth: AuthState | undefined;
  #version: number | undefined;
  /** The current state machine; null while this server is in no cluster yet. */
  #machine: Machine | null = null;

  constructor({ clock, serving }: LocalReadsDeps) {
    this.streams = new StreamChanges({ clock, serving });
    this.#keys = new KeyWatches({
      clock,
      store: () => (serving().ok ? (this.#machine?.keyChanges ?? null) : null),
      renewHold: (revision) => {
        const member = serving();
        if (member.ok) member.value.holds.renew(revision);
      },
      error: () => {
        const member = serving();
        return member.ok ? null : member.error;
      },
    });
  }

  watches(listener: WatchListener): ClientWatches {
    return this.#keys.of(listener);
  }

  get watchCount(): number {
    return this.#keys.count;
  }

  /** Whether a client of this server waits for a change. ZooKeeper clients always count: they read
   * from their own server, and expect to see the writes of other clients there. */
  get hasListeners(): boolean {
    if (this.#keys.count > 0 || this.streams.hasListeners) return true;
    return this.#machine?.znodes.listener?.hasClients === true;
  }

  onAuthChanged(changed: () => void): () => void {
    this.#authListeners.add(changed);
    return () => void this.#authListeners.delete(changed);
  }

  /** Notifies the clients that wait for changes. Call it after each batch of applied entries. */
  applied(): void {
    this.#reportAuth();
    this.streams.applied();
    this.#keys.applied();
  }

  /** Replaces the machine, after a snapshot was installed. */
  renewed(machine: Machine): void {
    this.#machine = machine;
    this.#reportAuth();
    this.streams.renewed(machine);
    this.#keys.renewed();
  }

  #reportAuth(): void {
    const auth = this.#machine?.auth.state;
    const version = this.#machine?.version;
    if (auth === this.#auth && version === this.#version) return;
    this.#auth = auth;
    this.#version = version;
    for (const changed of this.#authListeners) changed();
  }
}
