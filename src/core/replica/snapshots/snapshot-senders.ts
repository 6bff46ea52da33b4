/**
 * Sends snapshots to the members that ask for one, whatever the role of this server. A few
 * transfers run at a time. A request that cannot be served yet gets no answer: the member repeats
 * it, and then asks another server. After a broken link the member's snapshot is kept for a while,
 * and the next transfer continues it.
 *
 * Invariant: a snapshot contains only applied entries, and reaches at least as far as requested.
 */

import type { Timer } from '../../base/clock.ts';
import { type Rate, TokenBucket } from '../../base/token-bucket.ts';
import type { Index, MemberId } from '../../raft/types.ts';
import {
  encodeTransfer,
  type FileWish,
  type MessageOf,
} from '../../transport/messages/transfer-codec.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import type { Peers } from '../links/peers.ts';
import { OutgoingSnapshot, type TransferSources } from './outgoing-snapshot.ts';
import { SnapshotSender, type TransferDeps } from './snapshot-sender.ts';
import type { StoreFileSource } from './store-file-source.ts';

/** The most snapshot transfers that run at full speed at once. Each uses all that the network and
 * this server's disk can give. */
const atOnceMax = 2;

/** The most snapshot transfers at once, including slow ones. Slow transfers do not count towards
 * `atOnceMax`, so that a slow follower keeps no other waiting. They still need a limit, because
 * each open snapshot makes the store grow. */
const withSlowMax = 8;

/** How long a snapshot is kept after its follower's link broke, milliseconds. */
const unusedMillisMax = 60_000;

/**
 * How often the token bucket of the rate limit is refilled, milliseconds. The Raft ticks of an idle
 * follower would be too rare for that.
 */
const paceMillis = 10;

/** The burst size of the rate limit, as milliseconds of the full rate. With this burst, a late turn
 * of the event loop costs no throughput. */
const burstMillis = 50;

export interface SnapshotSendersDeps extends Omit<TransferDeps, 'rate'>, TransferSources {
  readonly appliedIndex: () => Index;
  readonly files: Pick<StoreFileSource, 'open'>;
  readonly peers: Pick<Peers, 'peerOf' | 'member'>;
  readonly transport: Pick<Transport, 'send' | 'roundTripMillis'>;
}

/** The snapshot that is kept open for one follower. */
interface Kept {
  readonly snapshot: OutgoingSnapshot;
  /** The transfer in progress; null after the link to the follower broke. */
  transfer: SnapshotSender | null;
  /** When a transfer last used the snapshot, monotonic milliseconds. */
  usedAt: number;
}

export class SnapshotSenders {
  readonly #deps: SnapshotSendersDeps;
  readonly #rate: TokenBucket;
  readonly #kept = new Map<MemberId, Kept>();
  #timer: Timer | null = null;
  #pacedAt: number;

  /** @param bytesPerSecond the limit for all transfers together. */
  constructor(bytesPerSecond: number, deps: SnapshotSendersDeps) {
    this.#deps = deps;
    const rate: Rate = {
      perSecond: bytesPerSecond,
      burst: (bytesPerSecond * burstMillis) / 1000,
    };
    this.#rate = new TokenBucket(rate);
    this.#pacedAt = deps.clock.monotonicMillis();
  }

  /** A member asks for a snapshot that reaches at least to `index`.
   * @param wish set if the member takes the store's file */
  asked(to: MemberId, index: Index, wish?: FileWish): void {
    const { appliedIndex, peers, clock } = this.#deps;
    const before = this.#kept.get(to)?.snapshot;
    const isRefused = before?.storeFormat !== undefined && before.storeFormat !== wish?.format;
    if (isRefused || (before?.index ?? index) < index) this.#close(to);
    const kept = this.#kept.get(to);
    const peer = peers.peerOf(to);
    if (kept?.transfer || peer === undefined || appliedIndex() < index || !this.#hasRoom) return;
    const snapshot = kept?.snapshot ?? this.#take(to, index, wish);
    if (snapshot === null) return;
    const transfer = this.#transferOf(snapshot, to, peer);
    this.#kept.set(to, { snapshot, transfer, usedAt: clock.monotonicMillis() });
    this.#timer ??= clock.after(paceMillis, () => this.#pace());
    transfer.start();
  }

  /** Handles a follower's answer. */
  answered(from: MemberId, message: MessageOf<'taken' | 'declined'>): void {
    this.#kept.get(from)?.transfer?.answered(message);
  }

  /** Stops the transfer to a follower whose link broke. The snapshot is kept, so that the follower
   * can resume from what has arrived. */
  linkDown(member: MemberId): void {
    const kept = this.#kept.get(member);
    if (kept === undefined) return;
    kept.transfer?.stop();
    kept.transfer = null;
  }

  /** Ends all transfers. */
  stop(): void {
    this.#timer?.cancel();
    for (const to of this.#kept.keys()) this.#close(to);
  }

  /** Takes a snapshot; null: the request is repeated when the store's file is ready. */
  #take(to: MemberId, index: Index, wish: FileWish | undefined): OutgoingSnapshot | null {
    const { files, refs } = this.#deps;
    const file = wish ? files.open({ to, index, wish }, () => this.asked(to, index, wish)) : 'rows';
    if (file === 'later') return null;
    return new OutgoingSnapshot(refs.next(), this.#deps, file === 'rows' ? undefined : file);
  }

  get #hasRoom(): boolean {
    const running = [...this.#kept.values()].flatMap(({ transfer }) => transfer ?? []);
    const fast = running.filter(({ isSlow }) => !isSlow);
    return fast.length < atOnceMax && running.length < withSlowMax;
  }

  #pace(): void {
    const { clock } = this.#deps;
    const now = clock.monotonicMillis();
    this.#timer = this.#kept.size > 0 ? clock.after(paceMillis, () => this.#pace()) : null;
    this.#rate.elapsed(now - this.#pacedAt);
    this.#pacedAt = now;
    for (const [to, kept] of this.#kept) {
      kept.snapshot.ticked();
      if (kept.transfer !== null) kept.usedAt = now;
      if (now - kept.usedAt >= unusedMillisMax) this.#close(to);
      else kept.transfer?.ticked();
    }
  }

  #transferOf(snapshot: OutgoingSnapshot, to: MemberId, peer: PeerId): SnapshotSender {
    const { peers, transport, refs, clock, log } = this.#deps;
    const name = peers.member(to)?.name ?? `member ${to}`;
    const send = (frame: Uint8Array): boolean => transport.send(peer, 'snapshot', [frame]);
    const ended = (reason: string | null): void => {
      this.#close(to);
      if (reason === null) return;
      log.warn({ to: name, reason }, 'snapshot not sent');
      send(encodeTransfer({ type: 'failed' }));
    };
    const roundTripMillis = (): number => transport.roundTripMillis(peer);
    const deps = { clock, log, refs, rate: this.#rate };
    return new SnapshotSender(name, snapshot, deps, { send, roundTripMillis, ended });
  }

  #close(to: MemberId): void {
    this.linkDown(to);
    this.#kept.get(to)?.snapshot.close();
    this.#kept.delete(to);
  }
}
