/**
 * Dials each peer that the server wants to stay linked to (a "kept" peer) until there is a link,
 * which either side may open. The pause between dials doubles up to a limit. If another peer
 * answers at the address, the connection is closed (docs/dev/internals.md). After the loss of a
 * link the side with the lower id dials first, so that both sides rarely dial at the same time.
 */

import { type Backoff, withJitter } from '../../../base/backoff.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { Rng } from '../../../base/rng.ts';
import type { PeerId } from '../../transport.ts';

/** Head start of the side with the lower peer id when both dial after a lost link, milliseconds. It
 * makes simultaneous dials, and so duplicate connections, rare. */
const headStartMillis = 50;

/** A lost link that had lasted this long is dialled again without back-off, milliseconds. */
const lastingMillis = 1000;

/** Dependencies of a dialler. */
export interface DiallerDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly self: PeerId;
  /** The pauses between failed dials of a peer. */
  readonly backoff: Backoff;
  /** Whether there is a connection to the peer, up or in its handshake, so that no dial is
   * needed. */
  isConnected(peer: PeerId): boolean;
  /** Whether the peer is connected, and does not still have to open its second connection, which
   * carries large frames. */
  isFullyConnected(peer: PeerId): boolean;
  /** Dials the peer once. Resolves when a connection is open; rejects with a one-line message. */
  dial(peer: PeerId, addresses: readonly string[]): Promise<void>;
  /** Reports a failed dial for the log, with the delay until the next attempt. */
  failed(peer: PeerId, reason: string, nextMillis: number): void;
}

interface KeptPeer {
  addresses: readonly string[];
  /** How many dials in a row have failed. */
  failures: number;
  timer: Timer | null;
  dialling: boolean;
  /** When the link came up, monotonic milliseconds; null: it has not come up since the last
   * loss. */
  linkedAtMillis: number | null;
}

export class Dialler {
  readonly #deps: DiallerDeps;
  readonly #kept = new Map<PeerId, KeptPeer>();

  constructor(deps: DiallerDeps) {
    this.#deps = deps;
  }

  /** Keeps dialling a peer. New addresses are tried at once. */
  keep(peer: PeerId, addresses: readonly string[]): void {
    const known = this.#kept.get(peer);
    if (known === undefined) {
      const kept = { addresses, failures: 0, timer: null, dialling: false, linkedAtMillis: null };
      this.#kept.set(peer, kept);
      this.#arm(peer, kept, this.#deps.rng.below(10));
      return;
    }
    if (known.addresses.join(' ') === addresses.join(' ')) return;
    known.addresses = addresses;
    known.failures = 0;
    if (!known.dialling) this.#arm(peer, known, 0);
  }

  release(peer: PeerId): void {
    this.#kept.get(peer)?.timer?.cancel();
    this.#kept.delete(peer);
  }

  /** Whether the server wants a link to this peer: `keep` was called, and `release` not yet. */
  keeps(peer: PeerId): boolean {
    return this.#kept.has(peer);
  }

  /** True if any peer that the server wants a link to lacks one of its two connections. */
  get isAnyMissing(): boolean {
    for (const peer of this.#kept.keys()) if (!this.#deps.isFullyConnected(peer)) return true;
    return false;
  }

  /** Whether a peer that the server wants a link to lacks a connection, and has an address on this
   * host. */
  misses(host: string): boolean {
    for (const [peer, { addresses }] of this.#kept) {
      if (this.#deps.isFullyConnected(peer)) continue;
      const isThere = (one: string): boolean => one.slice(0, one.lastIndexOf(':')) === host;
      if (addresses.some(isThere)) return true;
    }
    return false;
  }

  /** Records when the link to a peer came up, so that `lost` knows how long the link has lasted. */
  linked(peer: PeerId): void {
    const kept = this.#kept.get(peer);
    if (kept !== undefined) kept.linkedAtMillis = this.#deps.clock.monotonicMillis();
  }

  /** Called when a connection to the peer has ended. Schedules a dial if no connection is left. */
  lost(peer: PeerId): void {
    const kept = this.#kept.get(peer);
    if (kept === undefined || kept.dialling || this.#deps.isConnected(peer)) return;
    const linkedAtMillis = kept.linkedAtMillis;
    kept.linkedAtMillis = null;
    const now = this.#deps.clock.monotonicMillis();
    if (linkedAtMillis === null || now - linkedAtMillis < lastingMillis) {
      // The connection failed in its handshake or soon after. Without back-off, a peer that rejects
      // this server would be dialled in a tight loop.
      this.#armAfterFailure(peer, kept, 'the connection closed');
      return;
    }
    kept.failures = 0;
    const yieldMillis = this.#deps.self < peer ? 0 : headStartMillis;
    this.#arm(peer, kept, yieldMillis + this.#deps.rng.below(headStartMillis));
  }

  stop(): void {
    for (const kept of this.#kept.values()) kept.timer?.cancel();
    this.#kept.clear();
  }

  #arm(peer: PeerId, kept: KeptPeer, delayMillis: number): void {
    kept.timer?.cancel();
    kept.timer = this.#deps.clock.after(delayMillis, () => {
      kept.timer = null;
      this.#dial(peer, kept);
    });
  }

  #dial(peer: PeerId, kept: KeptPeer): void {
    if (this.#deps.isConnected(peer)) return;
    kept.dialling = true;
    this.#deps.dial(peer, kept.addresses).then(
      () => {
        kept.dialling = false;
        if (this.#kept.get(peer) === kept && !this.#deps.isConnected(peer)) this.lost(peer);
      },
      (error: Error) => {
        kept.dialling = false;
        if (this.#kept.get(peer) === kept) this.#armAfterFailure(peer, kept, error.message);
      },
    );
  }

  #armAfterFailure(peer: PeerId, kept: KeptPeer, reason: string): void {
    kept.failures += 1;
    const delayMillis = withJitter(this.#deps.backoff.after(kept.failures), this.#deps.rng);
    this.#deps.failed(peer, reason, delayMillis);
    this.#arm(peer, kept, delayMillis);
  }
}
