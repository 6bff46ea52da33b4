/**
 * Asks for a snapshot when the leader says so, and writes it to the disk, beside the log, while the
 * server keeps running. When the snapshot is complete and valid, it is passed on to be installed.
 * It asks for the sender's store's file, and after any failure of such a file for rows.
 *
 * Invariants: only a server that a leader has named, and that this server has asked, can send the
 * snapshot; only data on this disk is acknowledged; one disk operation runs at a time, and no more
 * data waits for the disk than a correct sender has in flight.
 */

import { unpackPages } from '../../base/encoding/packed-pages.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { ProgressLog } from '../../base/progress-log.ts';
import type { Index, MemberId } from '../../raft/types.ts';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.ts';
import {
  type IncomingSnapshot,
  type SnapshotOffer,
  type SnapshotStore,
  waitingBytesMax,
} from '../../storage/snapshots/snapshot-store.ts';
import type {
  FileWish,
  MessageOf,
  TransferMessage,
} from '../../transport/messages/transfer-codec.ts';
import {
  isLastPart,
  positionAfter,
  type TransferPart,
  type TransferPosition,
} from '../../transport/messages/transfer-position.ts';
import type { SnapshotOnItsWay } from '../../wire/status/status.ts';
import type { DataDirectory } from '../data-directory.ts';
import type { PartDeps } from '../part-deps.ts';
import { SenderChoice } from './sender-choice.ts';
import { TransferProgress } from './snapshot-sender.ts';

const noSpace =
  'the disk has no space for the snapshot that this server needs to catch up: enlarge it, or ' +
  'free some space, such as that of old logs (put-out-…)';

/** A sender's first message, which describes the snapshot that it would send. */
export type Offer = MessageOf<'offer'>;

/** Why an offer is declined. */
export type Declined = Pick<MessageOf<'declined'>, 'isNeedless' | 'reason' | 'isDamaged'>;

const notAsked: Declined = { isNeedless: true, reason: 'another server was asked' };
const hasAll: Declined = { isNeedless: true, reason: 'all of it has arrived' };

export interface ReceiverDeps extends PartDeps<'clock' | 'log'> {
  readonly directory: Pick<DataDirectory, 'openIncoming'>;
  readonly snapshots: Pick<SnapshotStore, 'dropIncoming'>;
  readonly send: (to: MemberId, message: TransferMessage) => void;
  /** Which store's file this server can take from a member; undefined: only rows. */
  readonly fileWish: (sender: MemberId) => FileWish | undefined;
  /** Checks an offer. Returns the last index of this server's log that is committed and on disk if
   * the offer is accepted; otherwise the reason to decline; null if this server must end, and gives
   * no answer. */
  readonly validate: (offer: Offer) => number | Declined | null;
  /** Called when a complete snapshot is on disk and closed. The owner installs it, then calls
   * `installed`. */
  readonly arrived: (offer: SnapshotOffer) => void;
}

/** A snapshot that is being received. */
interface Receiving {
  readonly offer: SnapshotOffer;
  readonly incoming: IncomingSnapshot;
  readonly progress: TransferProgress;
  /**
   * The member that sends the snapshot, and the number of its transfer; null while nobody sends.
   */
  sender: { readonly from: MemberId; readonly transfer: number } | null;
  /** The position up to which the snapshot is on this disk. */
  taken: TransferPosition;
  /** The position at which the next part from the sender must begin. */
  expected: TransferPosition;
  /** Parts that wait for the disk, in order. */
  waiting: {
    readonly part: TransferPart;
    readonly end: TransferPosition;
    readonly bytes: number;
  }[];
  waitingBytes: number;
}

export class SnapshotReceiver {
  readonly #deps: ReceiverDeps;
  readonly #choice: SenderChoice;
  #receiving: Receiving | null = null;
  /** The latest offer that is not answered yet. */
  #offered: { readonly from: MemberId; readonly offer: Offer } | null = null;
  /** `busy`: a disk operation or an installation is in progress. `verifying`: the complete
   * snapshot is being checked on disk. */
  #phase: 'idle' | 'busy' | 'verifying' = 'idle';
  readonly #stopping = new AbortController();
  /** True if an unfinished snapshot may be on disk, also from before this process started. */
  #mayHaveFiles = true;
  /** How many parts of snapshots were dropped because too many bytes waited for the disk. */
  #overflows = 0;
  #acceptedIndex: Index = 0;
  /** True if a snapshot did not fit on the disk, and no part of one has been written since. */
  #lacksSpace = false;
  /** True once a store's file has failed. Rows need less space on both disks, and no other process
   * to verify them. */
  #wantsRows = false;

  constructor(deps: ReceiverDeps) {
    this.#deps = deps;
    this.#choice = new SenderChoice(deps);
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** The progress of the snapshot that is being received; null if there is none. */
  get status(): SnapshotOnItsWay | null {
    return this.#receiving?.progress.status ?? null;
  }

  /** The last index of the newest snapshot that this server has begun to receive; 0: none. */
  get acceptedIndex(): Index {
    return this.#acceptedIndex;
  }

  /** For operators: why no snapshot can be received, and what to do; else null. */
  get line(): string | null {
    return this.#lacksSpace ? noSpace : null;
  }

  /** How much data waits for the disk. */
  get usage(): Usage {
    const used = this.#receiving?.waitingBytes ?? 0;
    const overflows = this.#overflows;
    return { name: 'snapshot-intake', unit: 'bytes', used, limit: waitingBytesMax, overflows };
  }

  /** Handles the leader's message that this server needs a snapshot: asks one of the named senders,
   * and reports the progress to the leader. */
  needed(leader: MemberId, { index, senders }: MessageOf<'needed'>): void {
    const { send } = this.#deps;
    // The sender is rightly silent while the complete snapshot is verified. Without more time,
    // another sender would be asked.
    if (this.#phase === 'verifying') this.#choice.extendDeadline();
    const asked = this.#choice.choose(index, senders);
    if (asked !== null) {
      send(asked.sender, { type: 'wanted', index: asked.index, file: this.#wish(asked.sender) });
    }
    const progress = asked === null ? undefined : this.#receiving?.progress;
    const status = progress?.status ?? { index: asked?.index ?? 0, percent: 0 };
    const percent = this.#phase === 'verifying' ? 100 : status.percent;
    send(leader, { type: 'receiving', ...status, percent, bytes: progress?.bytes ?? 0 });
  }

  /** Handles a sender's message, of `bytes` bytes. */
  take(from: MemberId, message: Offer | TransferPart | MessageOf<'failed'>, bytes: number): void {
    if (from !== this.#choice.sender) {
      if (message.type === 'offer') this.#decline({ from, transfer: message.transfer }, notAsked);
      return;
    }
    this.#choice.extendDeadline();
    if (message.type === 'failed') this.#senderFailed();
    else if (message.type === 'offer') this.#offered = { from, offer: message };
    else this.#queue(from, message, bytes);
    this.#next();
  }

  linkDown(member: MemberId): void {
    if (this.#choice.sender === member) this.#choice.linkDown();
    if (this.#offered?.from === member) this.#offered = null;
    if (this.#receiving?.sender?.from === member) this.#receiving.sender = null;
  }

  /** Lets the receiver continue after the snapshot that arrived was installed, or turned out to be
   * unnecessary. */
  installed(): void {
    this.#phase = 'idle';
    this.#next();
  }

  /**
   * Handles a checkpoint of this server's own state at `index`. Removes an unfinished snapshot that
   * ends there or earlier, as after a new leader has sent entries instead.
   */
  checkpointed(index: Index): void {
    if (index >= this.#acceptedIndex) this.#lacksSpace = false;
    const isNeeded = (this.#receiving?.offer.header.base.index ?? 0) > index;
    if (!this.#mayHaveFiles || isNeeded || this.#phase !== 'idle' || this.#isStopped) return;
    this.#close();
    this.#phase = 'busy';
    this.#deps.snapshots.dropIncoming(index, (isKept) => {
      this.#mayHaveFiles = isKept;
      this.#phase = 'idle';
      this.#next();
    });
  }

  /** Stops receiving. The part of a snapshot that is on disk stays, so that a later transfer can
   * resume. */
  stop(): void {
    this.#stopping.abort();
    this.#next();
  }

  #wish(sender: MemberId): FileWish | undefined {
    const wish = this.#wantsRows ? undefined : this.#deps.fileWish(sender);
    // What has arrived from another sender is deleted before the new file begins.
    const freedBytes = this.#receiving?.taken.fileOffset ?? 0;
    return wish && { ...wish, freeBytes: wish.freeBytes + freedBytes };
  }

  #senderFailed(): void {
    this.#wantsRows ||= this.#receiving?.offer.storeFormat !== undefined;
    this.#choice.ended();
  }

  /**
   * Queues a part for the disk if it begins where the last part ended. Any other part belongs to an
   * earlier attempt, or follows a lost part, and is ignored: the sender notices the silence, and
   * offers the snapshot again.
   */
  #queue(from: MemberId, sent: TransferPart, sentBytes: number): void {
    const receiving = this.#receiving;
    if (receiving === null || receiving.sender?.from !== from) return;
    if (receiving.sender.transfer !== sent.transfer) return;
    const isPacked = sent.type === 'piece' && receiving.offer.storeFormat !== undefined;
    const pages = isPacked ? { ...sent, bytes: unpackPages(sent.bytes) } : null;
    const [part, bytes] = pages === null ? [sent, sentBytes] : [pages, pages.bytes.length];
    const end = positionAfter(part, receiving.expected, receiving.offer.header.base.index);
    // The length of a store's file is exact, and the disk has room for no more than that.
    if (end === null || (isPacked && end.fileOffset > receiving.offer.estimatedBytes)) return;
    if (receiving.waitingBytes + bytes > waitingBytesMax) {
      this.#overflows += 1;
      return;
    }
    receiving.expected = end;
    receiving.waiting.push({ part, end, bytes });
    receiving.waitingBytes += bytes;
  }

  /** Starts the next disk operation. */
  #next(): void {
    if (this.#phase !== 'idle') return;
    if (this.#isStopped) return this.#close();
    const offered = this.#offered;
    this.#offered = null;
    if (offered !== null) return this.#answer(offered.from, offered.offer);
    const receiving = this.#receiving;
    const part = receiving?.waiting[0]?.part;
    if (receiving === null || part === undefined) return;
    if (isLastPart(part)) this.#complete(receiving);
    else this.#write(receiving);
  }

  #answer(from: MemberId, message: Offer): void {
    const { type: _, transfer, ...offer } = message;
    const { id, storeFormat } = offer;
    const isUsable = storeFormat === undefined || storeFormat === this.#wish(from)?.format;
    const unusable = { isNeedless: false, reason: `it takes no file of ${storeFormat}` };
    const verdict = isUsable ? this.#deps.validate(message) : unusable;
    if (verdict === null) return this.#next();
    const sender = { from, transfer };
    if (typeof verdict !== 'number') {
      this.#decline(sender, verdict);
      return this.#next();
    }
    const receiving = this.#receiving;
    if (receiving?.offer.id === id) {
      Object.assign(receiving, { sender, expected: receiving.taken, waiting: [], waitingBytes: 0 });
      this.#acknowledge(receiving);
      return this.#next();
    }
    this.#close();
    this.#open(sender, { ...offer, committed: verdict });
  }

  #open(sender: NonNullable<Receiving['sender']>, offer: SnapshotOffer): void {
    const { directory, log } = this.#deps;
    this.#phase = 'busy';
    this.#mayHaveFiles = true;
    this.#acceptedIndex = offer.header.base.index;
    directory.openIncoming(offer, this.#stopping.signal, (error, incoming) => {
      this.#phase = 'idle';
      if (incoming === null) {
        this.#lacksSpace = error !== null && isOutOfSpace(error);
        const reason = error?.message ?? 'it cannot be taken';
        this.#decline(sender, { isNeedless: false, reason });
        return this.#next();
      }
      const { entriesAfter, fileOffset } = incoming;
      const taken = { entriesAfter, fileOffset };
      const { header, estimatedBytes } = offer;
      const as = offer.storeFormat === undefined ? 'rows' : 'file';
      log.info({ index: header.base.index, as, estimatedBytes, ...taken }, 'receiving a snapshot');
      const progress = new TransferProgress(offer, taken, 'receiving a snapshot', this.#deps);
      const empty = { waiting: [], waitingBytes: 0 };
      this.#receiving = { offer, incoming, progress, sender, taken, expected: taken, ...empty };
      this.#acknowledge(this.#receiving);
      this.#next();
    });
  }

  /** Writes the first part that waits, together with the parts of its kind that follow. Each write
   * waits for the disk, so a write for each part would limit the rate. */
  #write(receiving: Receiving): void {
    const { waiting, incoming } = receiving;
    const first = waiting[0]?.part;
    const next = waiting.findIndex(({ part }) => part.type !== first?.type || isLastPart(part));
    const written = waiting.splice(0, next < 0 ? waiting.length : next);
    const end = written.at(-1)?.end ?? receiving.taken;
    let bytes = 0;
    for (const one of written) bytes += one.bytes;
    const done = (error: DiskError | null): void => {
      this.#phase = 'idle';
      receiving.waitingBytes = Math.max(0, receiving.waitingBytes - bytes);
      if (error !== null) this.#fail(receiving, error);
      else this.#written(receiving, end, bytes);
      this.#next();
    };
    const entries = written.flatMap(({ part }) => (part.type === 'entries' ? part.entries : []));
    const pieces = written.flatMap(({ part }) => (part.type === 'piece' ? [part.bytes] : []));
    this.#phase = 'busy';
    if (pieces.length > 0) incoming.addBytes(pieces, done);
    else if (entries.length > 0) incoming.addEntries(entries, done);
    else done(null);
  }

  #written(receiving: Receiving, end: TransferPosition, bytes: number): void {
    // The disk has room again. A server that still said otherwise would be evicted in mid-transfer.
    if (bytes > 0) this.#lacksSpace = false;
    receiving.taken = end;
    receiving.progress.moved(end, bytes);
    this.#acknowledge(receiving);
  }

  #complete(receiving: Receiving): void {
    this.#phase = 'verifying';
    const { index } = receiving.offer.header.base;
    const verifying = new ProgressLog('verifying the snapshot', this.#deps);
    const moved = (bytes: number): void => verifying.moved({ index, bytes });
    receiving.incoming.complete(moved, (error) => {
      this.#phase = error === null ? 'busy' : 'idle';
      if (error !== null) {
        this.#fail(receiving, error);
        return this.#next();
      }
      this.#lacksSpace = false;
      const { bytes, millis } = receiving.progress;
      this.#deps.log.info({ index, bytes, millis }, 'snapshot received');
      if (receiving.sender !== null) this.#decline(receiving.sender, hasAll);
      this.#close();
      this.#deps.arrived(receiving.offer);
    });
  }

  #fail(receiving: Receiving, { code, message }: DiskError): void {
    if (this.#isStopped) return;
    const isFile = receiving.offer.storeFormat !== undefined;
    this.#wantsRows ||= isFile;
    this.#lacksSpace = !isFile && isOutOfSpace({ code, message });
    const advice = this.#lacksSpace ? { todo: noSpace } : {};
    this.#deps.log.warn({ code, error: message, ...advice }, 'snapshot not received');
    if (receiving.sender !== null) {
      const isDamaged = (isFile && code === 'DAMAGED') || undefined;
      this.#decline(receiving.sender, { isNeedless: false, reason: message, isDamaged });
    }
    this.#close();
  }

  #acknowledge({ sender, taken }: Receiving): void {
    if (sender === null) return;
    this.#deps.send(sender.from, { type: 'taken', transfer: sender.transfer, ...taken });
  }

  #decline({ from, transfer }: NonNullable<Receiving['sender']>, why: Declined): void {
    if (from === this.#choice.sender) this.#choice.ended();
    this.#deps.send(from, { type: 'declined', transfer, ...why });
  }

  #close(): void {
    this.#receiving?.incoming.close();
    this.#receiving = null;
  }
}
