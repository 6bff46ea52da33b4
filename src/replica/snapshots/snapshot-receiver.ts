/**
 * Asks for a snapshot when the leader says so, and writes it to the disk, beside the log, while the
 * server keeps running. When it is complete and valid, it is passed on to be installed.
 *
 * Invariants: only a server that a leader has named, and that this one has asked, can send it; only
 * data on this disk is acknowledged; one disk operation runs at a time, and no more data waits for
 * it than a correct sender has on its way.
 */

import type { Usage } from '../../base/metrics/usage.js';
import { ProgressLog } from '../../base/progress-log.js';
import type { SnapshotOnItsWay } from '../../proto/client/client-messages.js';
import type { Index, MemberId } from '../../raft/types.js';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.js';
import {
  type IncomingSnapshot,
  type SnapshotOffer,
  type SnapshotStore,
  waitingBytesMax,
} from '../../storage/snapshots/snapshot-store.js';
import type { MessageOf, TransferMessage } from '../../transport/messages/transfer-messages.js';
import {
  isLastPart,
  positionAfter,
  type TransferPart,
  type TransferPosition,
} from '../../transport/messages/transfer-position.js';
import type { DataDirectory } from '../data-directory.js';
import type { PartDeps } from '../part-deps.js';
import { SenderChoice } from './sender-choice.js';
import { TransferProgress } from './snapshot-sender.js';

const noSpace =
  'the disk has no space for the snapshot that this server needs to catch up: enlarge it, or ' +
  'free some space, such as that of old logs (put-out-…)';

/** The offer of a sender. */
export type Offer = MessageOf<'offer'>;

/** Why an offer is declined. */
export type Declined = Pick<MessageOf<'declined'>, 'isNeedless' | 'reason'>;

const notAsked: Declined = { isNeedless: true, reason: 'another server was asked' };
const hasAll: Declined = { isNeedless: true, reason: 'all of it has arrived' };

export interface ReceiverDeps extends PartDeps<'clock' | 'log'> {
  readonly directory: Pick<DataDirectory, 'openIncoming'>;
  readonly snapshots: Pick<SnapshotStore, 'dropIncoming'>;
  readonly send: (to: MemberId, message: TransferMessage) => void;
  /** The last index of the own log that is committed and on disk, if the offer is accepted; else
   * why not; null: no answer, because this server must end. */
  readonly validate: (offer: Offer) => number | Declined | null;
  /** A complete snapshot is on disk and closed. Install it, then call `installed`. */
  readonly arrived: (offer: SnapshotOffer) => void;
}

/** A snapshot that is being received. */
interface Taking {
  readonly offer: SnapshotOffer;
  readonly incoming: IncomingSnapshot;
  readonly progress: TransferProgress;
  /** The member that sends it, and the number of the transfer; null: none does now. */
  sender: { readonly from: MemberId; readonly transfer: number } | null;
  /** What is on disk. */
  taken: TransferPosition;
  /** Where the next part must begin. */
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
  #taking: Taking | null = null;
  /** The latest offer that is not answered yet. */
  #offered: { readonly from: MemberId; readonly offer: Offer } | null = null;
  /** A disk operation or an installation is in progress. */
  #isBusy = false;
  #isVerifying = false;
  readonly #stopping = new AbortController();
  /** An unfinished snapshot may be on disk, also from before the start. */
  #mayHaveFiles = true;
  /** Parts dropped because too many waited. */
  #overflows = 0;
  #acceptedIndex: Index = 0;
  /** A snapshot did not fit, and this server has not caught up since. */
  #lacksSpace = false;

  constructor(deps: ReceiverDeps) {
    this.#deps = deps;
    this.#choice = new SenderChoice(deps);
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** The progress; null: no snapshot is being received. */
  get status(): SnapshotOnItsWay | null {
    return this.#taking?.progress.status ?? null;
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
    const used = this.#taking?.waitingBytes ?? 0;
    const overflows = this.#overflows;
    return { name: 'snapshot-intake', unit: 'bytes', used, limit: waitingBytesMax, overflows };
  }

  /** Handles the leader's order, and answers it. */
  needed(leader: MemberId, { index, senders }: MessageOf<'needed'>): void {
    const { send } = this.#deps;
    // The sender has finished, so its silence is no failure.
    if (this.#isVerifying) this.#choice.heard();
    const asked = this.#choice.choose(index, senders);
    if (asked !== null) send(asked.sender, { type: 'wanted', index: asked.index });
    const progress = asked === null ? undefined : this.#taking?.progress;
    const status = progress?.status ?? { index: asked?.index ?? 0, percent: 0 };
    const percent = this.#isVerifying ? 100 : status.percent;
    send(leader, { type: 'receiving', ...status, percent, bytes: progress?.bytes ?? 0 });
  }

  /** Handles a sender's message, of `bytes` bytes. */
  take(from: MemberId, message: Offer | TransferPart | MessageOf<'failed'>, bytes: number): void {
    if (from !== this.#choice.sender) {
      if (message.type === 'offer') this.#decline({ from, transfer: message.transfer }, notAsked);
      return;
    }
    this.#choice.heard();
    if (message.type === 'failed') this.#choice.ended();
    else if (message.type === 'offer') this.#offered = { from, offer: message };
    else this.#queue(from, message, bytes);
    this.#next();
  }

  linkDown(member: MemberId): void {
    if (this.#choice.sender === member) this.#choice.linkDown();
    if (this.#offered?.from === member) this.#offered = null;
    if (this.#taking?.sender?.from === member) this.#taking.sender = null;
  }

  /** The snapshot was installed, or is not needed any more. */
  installed(): void {
    this.#isBusy = false;
    this.#next();
  }

  /** This server's own state is durable up to `index`. Removes an unfinished snapshot that ends
   * there or earlier, as after a new leader has sent entries instead. */
  checkpointed(index: Index): void {
    if (index >= this.#acceptedIndex) this.#lacksSpace = false;
    const isNeeded = (this.#taking?.offer.header.base.index ?? 0) > index;
    if (!this.#mayHaveFiles || isNeeded || this.#isBusy || this.#isStopped) return;
    this.#close();
    this.#isBusy = true;
    this.#deps.snapshots.dropIncoming(index, (isKept) => {
      this.#mayHaveFiles = isKept;
      this.#isBusy = false;
      this.#next();
    });
  }

  /** Receives nothing more. What is on disk stays. */
  stop(): void {
    this.#stopping.abort();
    this.#next();
  }

  /** Accepts a part that begins where the last one ended. Any other is of an earlier attempt, or
   * comes after a loss: the sender notices the silence, and offers the snapshot again. */
  #queue(from: MemberId, part: TransferPart, bytes: number): void {
    const taking = this.#taking;
    if (taking === null || taking.sender?.from !== from) return;
    if (taking.sender.transfer !== part.transfer) return;
    const end = positionAfter(part, taking.expected, taking.offer.header.base.index);
    if (end === null) return;
    if (taking.waitingBytes + bytes > waitingBytesMax) {
      this.#overflows += 1;
      return;
    }
    taking.expected = end;
    taking.waiting.push({ part, end, bytes });
    taking.waitingBytes += bytes;
  }

  /** Starts the next disk operation. */
  #next(): void {
    if (this.#isBusy) return;
    if (this.#isStopped) return this.#close();
    const offered = this.#offered;
    this.#offered = null;
    if (offered !== null) return this.#answer(offered.from, offered.offer);
    const taking = this.#taking;
    const part = taking?.waiting[0]?.part;
    if (taking === null || part === undefined) return;
    if (isLastPart(part)) this.#complete(taking);
    else this.#write(taking);
  }

  #answer(from: MemberId, message: Offer): void {
    const { transfer, header, id, estimatedBytes } = message;
    const verdict = this.#deps.validate(message);
    if (verdict === null) return this.#next();
    const sender = { from, transfer };
    if (typeof verdict !== 'number') {
      this.#decline(sender, verdict);
      return this.#next();
    }
    const taking = this.#taking;
    if (taking?.offer.id === id) {
      Object.assign(taking, { sender, expected: taking.taken, waiting: [], waitingBytes: 0 });
      this.#sayTaken(taking);
      return this.#next();
    }
    this.#close();
    this.#open(sender, { header, id, estimatedBytes, committed: verdict });
  }

  #open(sender: NonNullable<Taking['sender']>, offer: SnapshotOffer): void {
    const { directory, log } = this.#deps;
    this.#isBusy = true;
    this.#mayHaveFiles = true;
    this.#acceptedIndex = offer.header.base.index;
    directory.openIncoming(offer, this.#stopping.signal, (error, incoming) => {
      this.#isBusy = false;
      if (incoming === null) {
        this.#lacksSpace = error !== null && isOutOfSpace(error);
        const reason = error?.message ?? 'it cannot be taken';
        this.#decline(sender, { isNeedless: false, reason });
        return this.#next();
      }
      const { entriesAfter, fileOffset } = incoming;
      const taken = { entriesAfter, fileOffset };
      const { header, estimatedBytes } = offer;
      log.info({ index: header.base.index, estimatedBytes, ...taken }, 'receiving a snapshot');
      const progress = new TransferProgress(offer, taken, 'receiving a snapshot', this.#deps);
      const empty = { waiting: [], waitingBytes: 0 };
      this.#taking = { offer, incoming, progress, sender, taken, expected: taken, ...empty };
      this.#sayTaken(this.#taking);
      this.#next();
    });
  }

  /** Writes the first part that waits, together with the parts of its kind that follow. Each write
   * waits for the disk, so a write for each part would limit the rate. */
  #write(taking: Taking): void {
    const { waiting, incoming } = taking;
    const first = waiting[0]?.part;
    const next = waiting.findIndex(({ part }) => part.type !== first?.type || isLastPart(part));
    const written = waiting.splice(0, next < 0 ? waiting.length : next);
    const end = written.at(-1)?.end ?? taking.taken;
    let bytes = 0;
    for (const one of written) bytes += one.bytes;
    const done = (error: DiskError | null): void => {
      this.#isBusy = false;
      taking.waitingBytes = Math.max(0, taking.waitingBytes - bytes);
      if (error !== null) this.#fail(taking, error);
      else this.#written(taking, end, bytes);
      this.#next();
    };
    const entries = written.flatMap(({ part }) => (part.type === 'entries' ? part.entries : []));
    const pieces = written.flatMap(({ part }) => (part.type === 'piece' ? [part.bytes] : []));
    this.#isBusy = true;
    if (pieces.length > 0) incoming.addBytes(pieces, done);
    else if (entries.length > 0) incoming.addEntries(entries, done);
    else done(null);
  }

  #written(taking: Taking, end: TransferPosition, bytes: number): void {
    taking.taken = end;
    taking.progress.moved(end, bytes);
    this.#sayTaken(taking);
  }

  #complete(taking: Taking): void {
    this.#isBusy = true;
    this.#isVerifying = true;
    const { index } = taking.offer.header.base;
    const verifying = new ProgressLog('verifying the snapshot', this.#deps);
    const moved = (bytes: number): void => verifying.moved({ index, bytes });
    taking.incoming.complete(moved, (error) => {
      this.#isBusy = error === null;
      this.#isVerifying = false;
      if (error !== null) {
        this.#fail(taking, error);
        return this.#next();
      }
      this.#lacksSpace = false;
      const { bytes, millis } = taking.progress;
      this.#deps.log.info({ index, bytes, millis }, 'snapshot received');
      if (taking.sender !== null) this.#decline(taking.sender, hasAll);
      this.#close();
      this.#deps.arrived(taking.offer);
    });
  }

  #fail(taking: Taking, { code, message }: DiskError): void {
    if (this.#isStopped) return;
    this.#lacksSpace = isOutOfSpace({ code, message });
    const advice = this.#lacksSpace ? { todo: noSpace } : {};
    this.#deps.log.warn({ code, error: message, ...advice }, 'snapshot not received');
    if (taking.sender !== null) {
      this.#decline(taking.sender, { isNeedless: false, reason: message });
    }
    this.#close();
  }

  #sayTaken({ sender, taken }: Taking): void {
    if (sender === null) return;
    this.#deps.send(sender.from, { type: 'taken', transfer: sender.transfer, ...taken });
  }

  #decline({ from, transfer }: NonNullable<Taking['sender']>, why: Declined): void {
    if (from === this.#choice.sender) this.#choice.ended();
    this.#deps.send(from, { type: 'declined', transfer, ...why });
  }

  #close(): void {
    this.#taking?.incoming.close();
    this.#taking = null;
  }
}
