/**
 * The leader's part in a snapshot. The leader tells each follower that needs a snapshot which
 * servers to ask (an "order"), and learns from the answers how far the transfer has come. The
 * leader also tells the voters how much of the log to keep, because any of them may lead when the
 * follower has installed its snapshot.
 *
 * All messages are repeated, and a transfer depends on none of them. So a new leader continues
 * without knowing what the former leader has ordered. The core finds out by itself that a snapshot
 * was installed (raft/replication/replication.ts).
 *
 * Invariant: while a leader hears of a transfer, all voters that hear this leader keep the log
 * after that snapshot. Otherwise the follower would need another snapshot at once.
 */

import type { CoreStatus, RaftCore } from '../../raft/core.ts';
import type { Index, MemberId } from '../../raft/types.ts';
import type { MemberRecord } from '../../transport/messages/member-record.ts';
import type { MessageOf, TransferMessage } from '../../transport/messages/transfer-codec.ts';
import type { SnapshotOnItsWay } from '../../wire/status/status.ts';
import type { PartDeps } from '../part-deps.ts';

/** How often the leader repeats its messages to followers that need a snapshot, milliseconds. */
const repeatMillis = 200;

/** How long a voter obeys the leader's last request to keep the log for a snapshot transfer,
 * milliseconds. If that leader has failed, the next leader has heard of the transfer by then. */
const keepMillis = 10_000;

/** How long a leader waits for gossip to bring the zone of a new server, milliseconds. */
const zoneMillisMax = 1000;

/** The most followers that the leader names as possible senders of a snapshot, besides itself. */
const followersMax = 2;

/** The parts of a server's gossip record that decide whether it should send a snapshot. */
export type SenderReport = Pick<MemberRecord, 'zone' | 'disk' | 'localHealth'>;

export interface SnapshotOrdersDeps extends PartDeps<'clock' | 'driver'> {
  readonly self: MemberId;
  readonly core: Pick<RaftCore, 'status' | 'termAt'>;
  /** Returns what a member has gossiped about itself; null if its record has not arrived yet. */
  readonly reportOf: (member: MemberId) => SenderReport | null;
  readonly send: (to: MemberId, message: TransferMessage) => void;
}

/** A follower that needs a snapshot: its last progress report, and when the need arose. */
interface Order extends Omit<MessageOf<'receiving'>, 'type'> {
  readonly orderedAt: number;
}

export class SnapshotOrders {
  readonly #deps: SnapshotOrdersDeps;
  readonly #orders = new Map<MemberId, Order>();
  /** The index after which a leader last asked this server to keep the log (0: none), and when that
   * request expires, in monotonic milliseconds. */
  #kept = { index: 0, endsAt: 0 };
  #repeatAt = 0;
  /** The total bytes of the snapshot transfers that have ended. */
  #bytesBefore = 0;

  constructor(deps: SnapshotOrdersDeps) {
    this.#deps = deps;
  }

  /** Begins to tell follower `to` that it needs a snapshot, as the Raft core requests. */
  order(to: MemberId): void {
    if (this.#orders.has(to)) return;
    const index = this.#deps.core.status().baseIndex;
    this.#orders.set(to, { index, bytes: 0, percent: 0, orderedAt: this.#now });
    this.#repeatAt = 0;
  }

  /** Records the progress that a follower reports for its snapshot. */
  answered(from: MemberId, { index, bytes, percent }: MessageOf<'receiving'>): void {
    const order = this.#orders.get(from);
    if (order !== undefined) this.#orders.set(from, { ...order, index, bytes, percent });
  }

  /** Handles the leader's request to keep the log after `index`, for a follower that receives a
   * snapshot. */
  keep(index: Index): void {
    this.#kept = { index, endsAt: this.#now + keepMillis };
  }

  /** The index after which the log must be kept for snapshot transfers; Infinity if no transfer is
   * known. */
  keepAfter(): Index {
    const { index, endsAt } = this.#kept;
    return index > 0 && this.#now < endsAt ? index : Number.POSITIVE_INFINITY;
  }

  /** Repeats the leader's messages to followers that need a snapshot, and tells the voters how much
   * log to keep. Call it once a tick. */
  ticked(): void {
    if (this.#orders.size === 0 || this.#now < this.#repeatAt) return;
    this.#repeatAt = this.#now + repeatMillis;
    const { core, self, send } = this.#deps;
    const status = core.status();
    if (status.role !== 'leader') return this.#orders.clear();
    for (const [to, order] of this.#orders) {
      if (status.progress.get(to)?.state === 'snapshot') this.#repeat(to, order, status);
      else this.#end(to, order);
    }
    const indexes = [...this.#orders.values()].flatMap(({ index }) => (index > 0 ? index : []));
    const index = indexes.length === 0 ? 0 : Math.min(...indexes);
    this.keep(index);
    for (const voter of status.configuration.voters) {
      if (voter !== self) send(voter, { type: 'keep', index });
    }
  }

  /** Fails the snapshot of a follower whose link broke; the core probes the follower again when it
   * is back. Meanwhile the log is kept for it only as for any follower that is behind, or a dead
   * follower would prevent all compaction. */
  linkDown(to: MemberId): void {
    if (this.#orders.has(to)) this.#deps.driver.input({ type: 'snapshotFailed', to });
  }

  /** The progress of a follower's snapshot; null if the follower is not receiving any. */
  statusOf(member: MemberId): SnapshotOnItsWay | null {
    const order = this.#orders.get(member);
    return order?.bytes ? { index: order.index, percent: order.percent } : null;
  }

  /** A counter that changes while the follower's snapshot transfer makes progress. Before that
   * transfer begins, the counter follows the other transfers, for which the follower may have to
   * wait. 0 if the follower needs no snapshot. */
  snapshotBytes(member: MemberId): number {
    const order = this.#orders.get(member);
    if (order === undefined) return 0;
    if (order.bytes > 0) return order.bytes;
    let bytes = 1 + this.#bytesBefore;
    for (const other of this.#orders.values()) bytes += other.bytes;
    return bytes;
  }

  get #now(): number {
    return this.#deps.clock.monotonicMillis();
  }

  #repeat(to: MemberId, { orderedAt }: Order, status: CoreStatus): void {
    const { core, self, reportOf, send } = this.#deps;
    if (reportOf(to) === null && this.#now - orderedAt < zoneMillisMax) return;
    const index = status.baseIndex;
    const senders = sendersFor(to, self, status, reportOf);
    send(to, { type: 'needed', index, term: core.termAt(index) ?? 0, senders });
  }

  #end(to: MemberId, { bytes }: Order): void {
    this.#orders.delete(to);
    this.#bytesBefore += bytes;
  }
}

/**
 * Whom a follower should ask for its snapshot, the best first. Servers in its zone come first,
 * because traffic between zones is slow and costs money. Then healthy followers come before the
 * leader, which serves the clients. Only voters are sure to have a link to every member. Source:
 * the delegated snapshots of CockroachDB.
 */
function sendersFor(
  to: MemberId,
  leader: MemberId,
  { configuration, progress, baseIndex }: CoreStatus,
  reportOf: SnapshotOrdersDeps['reportOf'],
): readonly MemberId[] {
  const healthy = configuration.voters.filter((id) => {
    const [follower, report] = [progress.get(id), reportOf(id)];
    const isCurrent = follower?.recentlyActive === true && follower.match >= baseIndex;
    return id !== to && isCurrent && report?.disk === 'well' && report.localHealth === 0;
  });
  // The list is rotated by the receiver's id. Otherwise servers that join together would all ask
  // the same follower first.
  const first = to % Math.max(1, healthy.length);
  const inTurn = [...healthy.slice(first), ...healthy.slice(0, first)];
  const distanceOf = (id: MemberId): number => (reportOf(id)?.zone === reportOf(to)?.zone ? 0 : 1);
  const nearFirst = (a: MemberId, b: MemberId): number => distanceOf(a) - distanceOf(b);
  return [...inTurn.sort(nearFirst).slice(0, followersMax), leader].sort(nearFirst);
}
