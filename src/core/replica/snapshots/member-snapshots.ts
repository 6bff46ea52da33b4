/**
 * The snapshots of a running member. The member writes checkpoints, compacts its log behind them,
 * and sends snapshots to clients as backups and to followers that need entries from before its log.
 * If it is such a follower itself, it receives a snapshot. Each task has a class of its own. This
 * file connects the classes, and checks which peer may send which message.
 */

import type { Outcome } from '../../base/outcome.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Entry, Index, LogBase, MemberId, Membership } from '../../raft/types.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import { type LogStore, type Scrub, segmentBytesMaxDefault } from '../../storage/log/log-store.ts';
import type { SnapshotStore } from '../../storage/snapshots/snapshot-store.ts';
import type { RecordSource } from '../../transport/messages/member-record.ts';
import {
  decodeTransfer,
  encodeTransfer,
  type FileWish,
  type TransferMessage,
} from '../../transport/messages/transfer-codec.ts';
import type { PeerId } from '../../transport/transport.ts';
import {
  Checkpointer,
  type CheckpointOptions,
  checkpointDefaults,
} from '../checkpoints/checkpointer.ts';
import type { GuardedStore } from '../checkpoints/guarded-store.ts';
import { StoreReserve } from '../checkpoints/store-reserve.ts';
import { Compactor } from '../compaction/compactor.ts';
import { SegmentCleaner } from '../compaction/segment-cleaner.ts';
import type { Applier } from '../consensus/applier.ts';
import type { DataDirectory } from '../data-directory.ts';
import type { DiskNews } from '../health/disk-alarm.ts';
import { ScrubReport } from '../health/scrub-report.ts';
import { freeBytesOf } from '../health/short-disk.ts';
import type { Peers } from '../links/peers.ts';
import type { PartDeps } from '../part-deps.ts';
import { Backups } from './backups.ts';
import { encodeState } from './outgoing-snapshot.ts';
import { SnapshotOrders } from './snapshot-orders.ts';
import { type Declined, type Offer, SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSenders, type SnapshotSendersDeps } from './snapshot-senders.ts';
import { StoreFileSource } from './store-file-source.ts';

/** The most that `readLog` returns, unless one entry is longer, bytes. */
const logBytesAtOnce = 1024 * 1024;

/** Consecutive committed entries, and the last entry that the server has applied. */
interface CommittedEntries {
  readonly entries: readonly Entry[];
  readonly appliedIndex: Index;
}

/** When checkpoints are written, how snapshots are sent, and how much of the log is kept. */
export interface MemberSnapshotsOptions {
  /** One tick of the core, milliseconds. */
  readonly tickMillis: number;
  /** A checkpoint is due after this number of entries. The log also keeps this number of entries
   * before the newest checkpoint. */
  readonly snapshotEntries: number;
  /** The other thresholds that make a checkpoint due. @default `checkpointDefaults` */
  readonly checkpoints?: Partial<Omit<CheckpointOptions, 'entries'>>;
  /** Length of the longest segments of the log, bytes. @default 67108864 */
  readonly segmentBytes?: number;
  /** How much of the log is kept for followers that are behind, bytes (compactor.ts); null: the log
   * is never compacted. */
  readonly laggardBytesMax: number | null;
  /** Log entries younger than this are kept for continuous backups, milliseconds. @default 0 */
  readonly keptMillis?: number;
  /** The limit for all snapshots sent to other servers together, bytes a second. */
  readonly transferBytesPerSecond: number;
}

export interface MemberSnapshotsDeps
  extends Omit<
      SnapshotSendersDeps,
      'encodeState' | 'persistedIndex' | 'appliedIndex' | 'spareBytes' | 'files'
    >,
    PartDeps<'driver'> {
  readonly peers: Pick<Peers, 'peerOf' | 'member' | 'peerHandshake' | 'maySpeakFor'>;
  readonly identity: Membership;
  readonly machine: StateMachine;
  readonly core: RaftCore;
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
  readonly directory: Pick<DataDirectory, 'openIncoming'>;
  /** Returns a one-line description of the problem while the disk is full; null while the disk has
   * space. */
  readonly shortage: () => string | null;
  /** Rereads the log's files in the background to find damage; null if they are not checked. */
  readonly scrub: Scrub | null;
  readonly membership: { readonly isHandingOver: boolean };
  readonly gossip: Pick<DiskNews, 'disk'> & RecordSource;
  /** The newest version of the state machine that this program supports. */
  readonly newestVersion: number;
  /** Called when a complete snapshot up to `base` is on disk. The snapshot must replace the
   * beginning of the log. */
  readonly install: (base: LogBase) => void;
  /** False while the leader may lack entries that this member has committed (history-guard.ts). */
  readonly trustsLeader: () => boolean;
  /** Whether the log must lose its first entries soon (compactor.ts). */
  readonly mustCompact: () => boolean;
  /** The store on disk that holds the state machine's rows. */
  readonly rows: GuardedStore;
  readonly applier: Pick<Applier, 'isBetweenEntries' | 'wake'>;
  readonly fatal: (reason: string) => void;
}

export class MemberSnapshots {
  /** Writes checkpoints. The owner must tell the checkpointer of each applied entry. */
  readonly checkpointer: Checkpointer;
  /** The followers that need a snapshot, while this server leads. */
  readonly orders: SnapshotOrders;
  /** Backups that clients take. */
  readonly backups: Backups;
  /** Receives the snapshot that this server needs. */
  readonly receiver: SnapshotReceiver;
  /** Reports damage in the files of the log. */
  readonly scrub: ScrubReport;
  readonly #deps: MemberSnapshotsDeps;
  readonly #senders: SnapshotSenders;
  readonly #files: StoreFileSource;
  readonly #compactor: Compactor | null;
  readonly #cleaner: SegmentCleaner;
  readonly #reserve: StoreReserve;
  #isStopped = false;

  /** @param base the entry before the log's first entry, when the log was opened. */
  constructor(options: MemberSnapshotsOptions, base: LogBase, deps: MemberSnapshotsDeps) {
    this.#deps = deps;
    const { identity, machine, snapshots, shortage, driver, core, store, clock, log } = deps;
    const { membership, refs, peers, transport, rows, diskSpace } = deps;
    const { tickMillis, laggardBytesMax, keptMillis = 0 } = options;
    const hasSpace = (): boolean => shortage() === null;
    const damageMet = (index: Index, error: DiskError): boolean => {
      this.damageMet(index, error);
      // A follower leaves damaged entries to another sender. The leader is every receiver's last
      // resort, so it skips them, unless it is handing over its leadership.
      return core.leader !== identity.memberId || membership.isHandingOver;
    };
    const local = { clock, log, machine, store, core, diskSpace };
    const sources = {
      ...local,
      encodeState: () => encodeState(identity.clusterId, machine, snapshots),
      snapshots,
      spareBytes: () => rows.spareBytes,
      persistedIndex: () => core.status().persisted,
    };
    const { transferBytesPerSecond } = options;
    this.#files = this.#makeFileSource();
    this.#senders = new SnapshotSenders(transferBytesPerSecond, {
      ...sources,
      appliedIndex: () => machine.appliedIndex,
      files: this.#files,
      refs,
      peers,
      transport,
      damageMet,
    });
    this.orders = this.#makeOrders();
    this.backups = new Backups({
      ...sources,
      logBytesAfter: (index) => store.bytesAfter(index),
      damageMet: (index, error) => {
        this.damageMet(index, error);
        return false;
      },
    });
    this.checkpointer = this.#makeCheckpointer(options);
    const { checkpointer } = this;
    this.#reserve = new StoreReserve({ ...local, room: rows.room, wal: store, checkpointer });
    this.scrub = new ScrubReport({
      log,
      scrub: deps.scrub,
      wantCheckpoint: () => this.checkpointer.want(),
    });
    this.scrub.start();
    const keptBytes = 2 * (options.segmentBytes ?? segmentBytesMaxDefault);
    const kept = { tickMillis, keptEntries: options.snapshotEntries, keptBytes, keptMillis };
    const keeping = {
      ...local,
      hasSpace: () => hasSpace() && !store.lacksSegment() && !this.#reserve.lacksSpace,
      taken: (taken: LogBase) => driver.input({ type: 'snapshotTaken', base: taken }),
      stateBytes: () => machine.weight.total,
      keepAfter: () => this.orders.keepAfter(),
      mustCompact: deps.mustCompact,
      isHeld: () => this.backups.isHolding,
      compacted: () => {
        this.#cleaner.wake();
        this.#reserve.retry();
      },
    };
    this.#cleaner = new SegmentCleaner({ ...keeping, damageMet });
    this.#compactor =
      laggardBytesMax === null ? null : new Compactor({ ...kept, laggardBytesMax }, base, keeping);
    this.receiver = this.#makeReceiver();
  }

  /** Reports an entry that cannot be read. Every reader of the log calls this, or the server would
   * seem healthy until its scrubber comes to the same place. */
  damageMet(index: Index, error: DiskError): void {
    const { core, gossip, shortage } = this.#deps;
    this.scrub.met(index > core.status().baseIndex ? 'log' : 'records', index, error);
    // The damage is gossiped at once, because the membership planner moves the leadership by it.
    // A report of a full disk is more urgent, and must not be overwritten.
    if (shortage() === null) gossip.disk('failed');
  }

  #makeFileSource(): StoreFileSource {
    const { log, rows, machine, shortage } = this.#deps;
    const checkpoint = (): void => {
      this.checkpointer.want();
      this.checkpointer.poll();
    };
    return new StoreFileSource({ log, rows, machine, checkpoint, hasSpace: () => !shortage() });
  }

  #makeOrders(): SnapshotOrders {
    const { identity, clock, core, driver, peers, gossip } = this.#deps;
    return new SnapshotOrders({
      clock,
      core,
      driver,
      self: identity.memberId,
      reportOf: (member) => gossip.record(peers.member(member)?.peerId ?? ''),
      send: (to, message) => this.#send(to, message),
    });
  }

  #makeReceiver(): SnapshotReceiver {
    const { clock, log, directory, snapshots } = this.#deps;
    return new SnapshotReceiver({
      clock,
      log,
      directory,
      snapshots,
      send: (to, message) => this.#send(to, message),
      fileWish: () => this.#fileWish(),
      validate: (offer) => this.#validate(offer),
      arrived: ({ header }) => this.#arrived(header.base),
    });
  }

  #makeCheckpointer({
    checkpoints,
    snapshotEntries: entries,
  }: MemberSnapshotsOptions): Checkpointer {
    const { identity, rows, store, applier, machine, core, clock, log, diskSpace, fatal } =
      this.#deps;
    const options = { ...checkpointDefaults, ...checkpoints, entries };
    return new Checkpointer(options, {
      machine,
      core,
      clock,
      log,
      diskSpace,
      fatal,
      clusterId: identity.clusterId,
      store: rows,
      wal: store,
      reserveBytes: () => this.#reserve.bytes,
      isBetweenEntries: () => applier.isBetweenEntries,
      written: (base) => {
        this.#compactor?.checkpointed(base);
        this.receiver.checkpointed(base.index);
        this.#files.checkpointed();
        applier.wake();
      },
    });
  }

  ticked(): void {
    const { store, machine } = this.#deps;
    store.reportStateBytes(machine.weight.total);
    this.#reserve.ticked();
    // The log can reuse a segment only when a checkpoint covers its entries, so a log that lacks a
    // segment needs a checkpoint now.
    if (store.lacksSegment()) this.checkpointer.want();
    this.checkpointer.poll();
    // A paused applier must also be woken without a checkpoint: the limit for unwritten rows grows
    // with the free disk space, and after a write that found the disk full.
    this.#deps.applier.wake();
    this.#compactor?.ticked();
    this.orders.ticked();
    this.backups.ticked();
  }

  /** Reads about 1 MiB of committed entries from index `from` on. Fails with TRIMMED if the log
   * begins after `from`. */
  readLog(from: Index, answer: (outcome: Outcome<CommittedEntries>) => void): void {
    const { core, machine, store } = this.#deps;
    const { baseIndex, persisted } = core.status();
    if (from <= baseIndex) {
      const message = `the log of this server begins at entry ${baseIndex + 1}`;
      return answer({ ok: false, error: { code: 'TRIMMED', message, expected: baseIndex + 1 } });
    }
    const { appliedIndex } = machine;
    // Only entries that are applied and durable are returned, because later entries on the disk may
    // still be replaced.
    const last = Math.min(appliedIndex, persisted);
    if (from > last) return answer({ ok: true, value: { entries: [], appliedIndex } });
    store.read(from, last, logBytesAtOnce, (error, entries) => {
      if (error === null) return answer({ ok: true, value: { entries, appliedIndex } });
      if (error.code === 'DAMAGED') this.damageMet(from, error);
      answer({ ok: false, error: { code: 'DAMAGED', message: error.message } });
    });
  }

  /** Handles a frame of the snapshot channel. @throws WireError for bytes that are no message. */
  frame(peer: PeerId, frame: Uint8Array): void {
    const { core, peers } = this.#deps;
    const message = decodeTransfer(frame);
    const from = peers.peerHandshake(peer)?.memberId ?? null;
    if (this.#isStopped || from === null || !peers.maySpeakFor(peer, from)) return;
    const isLeader = from === core.leader;
    switch (message.type) {
      case 'needed':
        // The leader's `needed` message may arrive after the snapshot was installed. Without the
        // check, a second snapshot would be requested.
        if (!isLeader || this.#has(message)) return;
        if (this.#deps.trustsLeader()) this.receiver.needed(from, message);
        return;
      case 'keep':
        if (isLeader) this.orders.keep(message.index);
        return;
      case 'receiving':
        return this.orders.answered(from, message);
      case 'wanted':
        if (this.#isMember(from)) this.#senders.asked(from, message.index, message.file);
        return;
      case 'taken':
        return this.#senders.answered(from, message);
      case 'declined':
        this.#senders.answered(from, message);
        // The transfer's number does not matter: a long verification outlasts several offers.
        if (message.isDamaged && this.#isMember(from)) {
          this.#files.suspect(peers.member(from)?.name ?? `member ${from}`, message.reason);
        }
        return;
      default:
        return this.receiver.take(from, message, frame.length);
    }
  }

  linkDown(member: MemberId): void {
    this.orders.linkDown(member);
    this.#senders.linkDown(member);
    this.receiver.linkDown(member);
  }

  /** Ends all transfers. */
  stop(): void {
    this.#isStopped = true;
    this.receiver.stop();
    this.backups.stop();
    this.scrub.stop();
    this.#compactor?.stop();
    this.#cleaner.stop();
    this.#senders.stop();
    this.#files.stop();
  }

  /** Stops writing checkpoints, after a last checkpoint if possible. No entry may be applied after
   * this call. */
  close(done: () => void): void {
    this.checkpointer.close(done);
  }

  #send(to: MemberId, message: TransferMessage): void {
    const { peers, transport } = this.#deps;
    const peer = peers.peerOf(to);
    if (peer !== undefined) transport.send(peer, 'snapshot', [encodeTransfer(message)]);
  }

  #fileWish(): FileWish | undefined {
    const { rows } = this.#deps;
    const { file } = rows;
    if (file === null) return;
    return {
      format: file.format,
      freeBytes: Math.min(freeBytesOf(this.#deps), file.fileBytesMax, 2 ** 50),
    };
  }

  /** Whether `member` is in the active configuration. A snapshot has all data, so a server that was
   * removed or never admitted must not get one. */
  #isMember(member: MemberId): boolean {
    return this.#deps.core.status().configuration.members.some(({ id }) => id === member);
  }

  /** Checks an offered snapshot. Returns the last index that is committed and on this disk if the
   * offer is accepted, or the reason to decline, or null if this server must end. */
  #validate({ header }: Offer): Index | Declined | null {
    const { identity, core, newestVersion, shortage, fatal } = this.#deps;
    const { clusterId, base, version } = header;
    if (version > newestVersion) {
      // This program could not read the whole state, and skipping a part would make this replica
      // differ from the others. So the server must end.
      const known = `this program knows ${newestVersion}`;
      const why = `it brings version ${version} of the state machine, ${known}`;
      fatal(`the snapshot cannot be taken (${why}): install a newer version`);
      return null;
    }
    if (clusterId !== identity.clusterId) {
      return { isNeedless: false, reason: `it is of cluster ${clusterId}` };
    }
    if (this.#has(base)) return { isNeedless: true, reason: `entry ${base.index} is here` };
    const line = shortage();
    if (line !== null) return { isNeedless: false, reason: line };
    const { commit, persisted } = core.status();
    return Math.min(commit, persisted);
  }

  #arrived(base: LogBase): void {
    if (this.#isStopped) return;
    // The snapshot is not installed if the log has caught up meanwhile, or if the disk is full,
    // because the log could not be opened again. The complete snapshot stays on disk for the next
    // offer.
    if (this.#has(base) || this.#deps.shortage() !== null) return this.receiver.installed();
    this.#deps.install(base);
  }

  /** Whether the log already covers a snapshot up to `base`. */
  #has({ index, term }: Pick<LogBase, 'index' | 'term'>): boolean {
    const { core } = this.#deps;
    return core.status().commit >= index || core.termAt(index) === term;
  }
}
