/**
 * Sends snapshots to followers while this server leads. A transfer begins when the core requests
 * it; a few run at a time, and others wait. It ends when the core sees that the follower continues
 * from the snapshot. Failures are reported to the core after a pause, and it asks again. After
 * a broken link the follower's snapshot is kept for a while, and the next transfer continues it.
 *
 * Invariant: the core learns the result for each follower that it believes to be receiving a
 * snapshot, by itself or by `snapshotFailed`. Otherwise that follower would wait forever.
 */

import { type Rate, TokenBucket } from '../../base/token-bucket.js';
import type { PeerId, Transport } from '../../network/transport.js';
import type { Index, MemberId } from '../../raft/types.js';
import type { SnapshotOnItsWay } from '../../wire/client/client-messages.js';
import type { TransferMessage } from '../../wire/peer/transfer-messages.js';
import type { PartDeps } from '../part-deps.js';
import type { Peers } from '../peers.js';
import { OutgoingSnapshot, type TransferSources } from './outgoing-snapshot.js';
import { SnapshotSender, type TransferDeps } from './snapshot-sender.js';

/** How many run at once. Each uses all that the network and this server's disk can give. */
const atOnceMax = 2;

/** Slow transfers do not count there, so that a slow follower keeps no other waiting. This many run
 * in all, because each holds a state that makes the store grow. */
const withSlowMax = 8;

/** The pause after a failure, by the follower or by this server, milliseconds. */
const restMillis = 1000;

/** How long a snapshot is kept after its follower's link broke, milliseconds. */
const unusedMillisMax = 60_000;

/** How often the followers' progress is checked, milliseconds. */
const lookEveryMillis = 100;

/** The burst of the rate, milliseconds: so a late turn of the event loop costs nothing. */
const burstMillis = 50;

export interface SnapshotSendersDeps
  extends Omit<TransferDeps, 'rate'>,
    TransferSources,
    PartDeps<'core' | 'driver'> {
  readonly peers: Pick<Peers, 'peerOf' | 'member'>;
  readonly transport: Pick<Transport, 'send' | 'roundTripMillis'>;
}

interface Order {
  /** Null: it waits in line, or after a failure. */
  transfer: SnapshotSender | null;
  peer: PeerId | null;
  /** When the core learns of the failure, monotonic milliseconds; null: it has not failed. */
  failedAt: number | null;
}

export class SnapshotSenders {
  readonly #deps: SnapshotSendersDeps;
  readonly #rate: TokenBucket;
  /** In the order of the requests. */
  readonly #orders = new Map<MemberId, Order>();
  /** The snapshot of each follower, and when a transfer last used it. */
  readonly #snapshots = new Map<
    MemberId,
    { readonly snapshot: OutgoingSnapshot; usedAt: number }
  >();
  #tickedAt: number;
  #lookedAt = 0;
  /** Bytes of the transfers that have ended. */
  #bytesBefore = 0;

  /** @param bytesPerSecond the limit for all transfers together. */
  constructor(bytesPerSecond: number, deps: SnapshotSendersDeps) {
    this.#deps = deps;
    const rate: Rate = {
      perSecond: bytesPerSecond,
      burst: (bytesPerSecond * burstMillis) / 1000,
    };
    this.#rate = new TokenBucket(rate);
    this.#tickedAt = deps.clock.monotonicMillis();
  }

  /** The core requests a snapshot for a follower. */
  order(to: MemberId): void {
    if (!this.#orders.has(to)) this.#orders.set(to, { transfer: null, peer: null, failedAt: null });
    this.#beginNext();
  }

  /** Handles a follower's answer. */
  answered(peer: PeerId, message: TransferMessage): void {
    for (const order of this.#orders.values()) {
      if (order.peer === peer) order.transfer?.answered(message);
    }
  }

  /** Once a tick. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    this.#rate.elapsed(now - this.#tickedAt);
    this.#tickedAt = now;
    for (const [to, kept] of this.#snapshots) {
      if (this.#orders.get(to)?.transfer) kept.usedAt = now;
      else if (now - kept.usedAt >= unusedMillisMax) this.#closeSnapshot(to);
    }
    if (this.#orders.size === 0) return;
    for (const [to, { transfer, failedAt }] of this.#orders) {
      transfer?.ticked();
      if (failedAt !== null && failedAt <= now) this.#reportFailed(to);
    }
    if (now - this.#lookedAt < lookEveryMillis) return;
    this.#lookedAt = now;
    const { progress } = this.#deps.core.status();
    for (const to of this.#orders.keys()) {
      const { state, match = 0 } = progress.get(to) ?? {};
      if (state === 'snapshot') continue;
      this.#end(to, match >= (this.#snapshots.get(to)?.snapshot.index ?? 0));
      this.#closeSnapshot(to);
    }
    this.#beginNext();
  }

  /** The link to a follower broke: it is unknown what has arrived. */
  linkDown(member: MemberId): void {
    if (this.#orders.get(member)?.transfer) this.#reportFailed(member);
  }

  /** Ends all transfers: this server stops, or does not lead any more. */
  stop(): void {
    for (const to of [...this.#orders.keys()]) this.#end(to, false);
    for (const to of [...this.#snapshots.keys()]) this.#closeSnapshot(to);
  }

  /** The log must keep the entries after this one, or a follower that receives a snapshot needs
   * another one at once. Infinity: no transfer is in progress. */
  keepAfter(): Index {
    let least = Number.POSITIVE_INFINITY;
    for (const { snapshot } of this.#snapshots.values()) least = Math.min(least, snapshot.index);
    return least;
  }

  /** The progress of a follower's snapshot; null: it receives none. */
  statusOf(member: MemberId): SnapshotOnItsWay | null {
    return this.#orders.get(member)?.transfer?.status ?? null;
  }

  /** A count that grows while the follower's transfer, or one that it waits for, makes progress; 0:
   * it needs none. */
  snapshotBytes(member: MemberId): number {
    const order = this.#orders.get(member);
    if (order === undefined) return 0;
    if (order.transfer !== null) return 1 + order.transfer.bytes;
    let bytes = 1 + this.#bytesBefore;
    for (const { transfer } of this.#orders.values()) bytes += transfer?.bytes ?? 0;
    return bytes;
  }

  #beginNext(): void {
    const running = [...this.#orders.values()].flatMap(({ transfer }) => transfer ?? []);
    const fast = running.filter(({ isSlow }) => !isSlow);
    let room = Math.min(atOnceMax - fast.length, withSlowMax - running.length);
    for (const [to, order] of this.#orders) {
      if (room <= 0) return;
      if (order.transfer !== null || order.failedAt !== null) continue;
      this.#begin(to, order);
      room -= 1;
    }
  }

  #begin(to: MemberId, order: Order): void {
    const { peers, transport, refs, clock, log } = this.#deps;
    const peer = peers.peerOf(to) ?? null;
    const snapshot =
      this.#snapshots.get(to)?.snapshot ?? new OutgoingSnapshot(refs.next(), this.#deps);
    this.#snapshots.set(to, { snapshot, usedAt: clock.monotonicMillis() });
    const transfer = new SnapshotSender(
      this.#nameOf(to),
      snapshot,
      { clock, log, refs, rate: this.#rate },
      {
        send: (frame) => peer !== null && transport.send(peer, 'snapshot', [frame]),
        roundTripMillis: () => (peer === null ? 0 : transport.roundTripMillis(peer)),
        failed: (reason, isNeedless) => this.#failed(to, reason, isNeedless),
      },
    );
    order.peer = peer;
    order.transfer = transfer;
    transfer.start();
  }

  #failed(to: MemberId, reason: string, isNeedless: boolean): void {
    const order = this.#orders.get(to);
    if (order === undefined) return;
    const { clock, log } = this.#deps;
    this.#closeSnapshot(to);
    this.#bytesBefore += order.transfer?.bytes ?? 0;
    order.transfer = null;
    order.failedAt = clock.monotonicMillis() + restMillis;
    // It has that entry, but its answer was lost. While the core waits for the snapshot, each
    // heartbeat checks whether the logs match. An early report would prevent that.
    if (isNeedless) return;
    log.warn({ to: this.#nameOf(to), reason }, 'snapshot not sent');
  }

  #reportFailed(to: MemberId): void {
    this.#end(to, false);
    this.#deps.driver.input({ type: 'snapshotFailed', to });
  }

  #end(to: MemberId, hasArrived: boolean): void {
    const transfer = this.#orders.get(to)?.transfer ?? null;
    this.#orders.delete(to);
    this.#bytesBefore += transfer?.bytes ?? 0;
    transfer?.end(hasArrived);
  }

  #closeSnapshot(to: MemberId): void {
    this.#snapshots.get(to)?.snapshot.close();
    this.#snapshots.delete(to);
  }

  #nameOf(member: MemberId): string {
    return this.#deps.peers.member(member)?.name ?? `member ${member}`;
  }
}
