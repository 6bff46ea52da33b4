/**
 * Senders and followers with nothing but snapshot transfers between them: real snapshot transfers
 * and intakes over logs, snapshots and data directories in memory that keep the contract of the
 * ports. Frames travel in turns; a test loses some, ends either side, and looks at what is on the
 * follower's disk.
 */

import { wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import {
  gapHeadBytes,
  packPages,
  pageBytes,
} from '../../../src/core/base/encoding/packed-pages.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import { StoreDamageError, ViewEndedError } from '../../../src/core/base/store.ts';
import type { Entry, Index, MemberId } from '../../../src/core/raft/types.ts';
import { Refs } from '../../../src/core/replica/consensus/driver.ts';
import type {
  TransferSources,
  WantedRecords,
} from '../../../src/core/replica/snapshots/outgoing-snapshot.ts';
import type { StoreFile } from '../../../src/core/replica/snapshots/page-bytes.ts';
import {
  type Declined,
  SnapshotReceiver,
} from '../../../src/core/replica/snapshots/snapshot-receiver.ts';
import { SnapshotSenders } from '../../../src/core/replica/snapshots/snapshot-senders.ts';
import type { EncodedState } from '../../../src/core/replica/snapshots/state-bytes.ts';
import type { SnapshotHeader } from '../../../src/core/storage/codecs/snapshot-codec.ts';
import type { DiskError, Done } from '../../../src/core/storage/disk/disk.ts';
import type { LogStore, RecordsDone } from '../../../src/core/storage/log/log-store.ts';
import {
  type IncomingSnapshot,
  pagesWriteBytesMax,
  type SnapshotOffer,
  type Spool,
} from '../../../src/core/storage/snapshots/snapshot-store.ts';
import {
  decodeTransfer,
  encodeTransfer,
  type TransferMessage,
} from '../../../src/core/transport/messages/transfer-codec.ts';
import { entry } from '../../unit/core/raft/lone-core.ts';
import { FakeClock } from '../fake-clock.ts';
import { base } from '../storage/wal-fixture.ts';
import { CollectedLog } from '../transport/transport-world.ts';

const clusterId = 'cluster-1';

/** The length of each frame of a snapshot's file. */
export const frameBytes = 30_000;

/** A frame on its way. */
export interface Sent {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly message: TransferMessage;
  readonly bytes: number;
}

/** A snapshot of a sender, and the log that belongs to it. */
export class Source {
  /** The last entry whose state is in the snapshot. */
  readonly index: Index;
  readonly file: Uint8Array;
  readonly entries = new Map<Index, Entry>();
  /** Entries from here on are no archive. */
  baseIndex: Index;
  /** Indexes of entries with records that are kept. */
  readonly recorded = new Set<Index>();
  readonly damaged = new Set<Index>();
  damageCode = 'DAMAGED';
  isStoreDamaged = false;
  persisted = Number.POSITIVE_INFINITY;
  /** Of the machine. */
  version = 1;
  configuration = base.configuration;
  /** Frozen states and views of the records that are not released. */
  openViews = 0;
  /** How much of its snapshots was encoded, bytes. */
  encodedBytes = 0;
  /** The disk, the growth of the store, and whether the store has ended its views. */
  freeBytes = 1e12;
  spareBytes = 0;
  areViewsEnded = false;
  /** The spools that exist, and the error of their writes. */
  readonly spools = new Set<Spool>();
  spoolFault: DiskError | null = null;
  /** Set if `file` can be sent as the pages of a store: their format. */
  storeFormat: string | null = null;

  /** @param word what the snapshot's bytes are made of. */
  constructor(index: Index, word: string, recordBytes = 4000, fileBytes = 300_000) {
    this.index = index;
    this.file = new Uint8Array(Buffer.alloc(fileBytes, `${word} ${index} `));
    this.baseIndex = index;
    for (let at = base.index + 1; at <= index; at++) {
      this.entries.set(at, entry(at, 1, `record ${at} `.padEnd(recordBytes, 'x')));
      this.recorded.add(at);
    }
  }

  get header(): SnapshotHeader {
    return {
      clusterId,
      base: { ...base, index: this.index, term: 1, configuration: this.configuration },
      timeMillis: 5,
      version: this.version,
    };
  }

  encodeState(): EncodedState {
    this.openViews += 1;
    const release = (): void => {
      this.openViews -= 1;
    };
    const { header, file } = this;
    return { header, estimatedBytes: file.length / 2, frames: this.#frames(), release };
  }

  *#frames(): Generator<Uint8Array> {
    for (let at = 0; at < this.file.length; at += frameBytes) {
      if (this.isStoreDamaged) throw new StoreDamageError('a wrong checksum');
      if (this.areViewsEnded) throw new ViewEndedError();
      this.encodedBytes += frameBytes;
      yield this.file.subarray(at, at + frameBytes);
    }
  }

  /** `file` as the pages of a store, which have no gaps. */
  storeFile(format: string): StoreFile {
    let isOpen = true;
    this.openViews += 1;
    const read = (offset: number, length: number): Uint8Array => {
      if (!isOpen) throw new Error('the image is released');
      if (this.areViewsEnded) throw new ViewEndedError();
      const buffer = new Uint8Array(length + (length / pageBytes) * gapHeadBytes);
      buffer.set(this.file.subarray(offset, offset + length), buffer.length - length);
      return packPages(buffer, () => [100, 100]);
    };
    const release = (): void => {
      if (isOpen) this.openViews -= 1;
      isOpen = false;
    };
    const image = { bytes: this.file.length, read, release, verify: () => {} };
    return { header: this.header, format, image, packedBytes: this.file.length };
  }

  /** The machine's view of the entries with records. */
  retainedRecords(): WantedRecords {
    const recorded = [...this.recorded].sort((a, b) => a - b);
    const isEnded = (): boolean => this.areViewsEnded;
    let isOpen = true;
    this.openViews += 1;
    return {
      release: () => {
        isOpen = false;
        this.openViews -= 1;
      },
      reduce: (_entry, data) => data,
      *entries({ first, last }) {
        for (const index of recorded) {
          if (!isOpen) throw new Error('the view is released');
          if (isEnded()) throw new ViewEndedError();
          if (index >= first && index <= last) yield { index };
        }
      },
    };
  }

  /** All that a snapshot is made of. */
  sources(clock: FakeClock): Omit<TransferSources, 'log'> {
    return {
      clock,
      machine: this,
      store: this.#store(clock),
      encodeState: () => this.encodeState(),
      persistedIndex: () => this.persisted,
      spareBytes: () => this.spareBytes,
      diskSpace: () => ({ totalBytes: 1e12, freeBytes: this.freeBytes }),
      snapshots: { newSpool: () => this.#newSpool(clock) },
    };
  }

  #newSpool(clock: FakeClock): Spool {
    let bytes = Buffer.alloc(0);
    const spool: Spool = {
      append: (parts, done) => {
        bytes = Buffer.concat([bytes, ...parts]);
        clock.after(1, () => done(this.spoolFault));
      },
      read: (into, position, done) => {
        into.set(bytes.subarray(position, position + into.length));
        clock.afterTurn(() => done(null));
      },
      remove: () => this.spools.delete(spool),
    };
    this.spools.add(spool);
    return spool;
  }

  /** Its log, in which each entry is a batch of its own. */
  #store(clock: FakeClock): Pick<LogStore, 'readRecords'> {
    return {
      readRecords: (indexes, bytesMax, done) => {
        clock.afterTurn(() => this.#read(indexes, bytesMax, done));
      },
    };
  }

  #read(indexes: readonly Index[], bytesMax: number, done: RecordsDone): void {
    const found: (Entry | null)[] = [];
    let bytes = 0;
    for (const at of indexes) {
      const one = this.entries.get(at) ?? null;
      bytes += 40 + (one?.data.length ?? 0);
      if (found.length > 0 && (bytes > bytesMax || this.damaged.has(at))) break;
      if (this.damaged.has(at)) {
        return done({ code: this.damageCode, message: `entry ${at} is damaged` }, [null]);
      }
      found.push(one);
    }
    done(null, found);
  }
}

/** What of snapshots is on a follower's disk: it outlives the follower's lives. */
export class Directory {
  half: { offer: SnapshotOffer; readonly entries: Map<Index, Entry>; file: Buffer } | null = null;
  /** The next writes fail with this. */
  fault: DiskError | null = null;
  /** A bit of the next bytes of a file turns. */
  isRotting = false;
  /** Complete, and without a changed byte. */
  complete: { readonly offer: SnapshotOffer; readonly entries: readonly Index[] } | null = null;
  opened = 0;
  writes = 0;

  openIncoming(
    offer: SnapshotOffer,
    clock: FakeClock,
    done: (error: DiskError | null, incoming: IncomingSnapshot | null) => void,
  ): void {
    clock.afterTurn(() => {
      if (this.fault !== null) return done(this.fault, null);
      const entries = this.half?.entries ?? new Map<Index, Entry>();
      const kept = this.half?.offer.id === offer.id ? this.half.file : Buffer.alloc(0);
      const lostBytes = offer.storeFormat ? pagesWriteBytesMax : kept.length % frameBytes;
      const file = kept.subarray(0, Math.max(0, kept.length - lostBytes));
      const half = { offer, entries, file };
      this.half = half;
      this.opened += 1;
      let isOpen = true;
      const write = (work: () => void, then: Done): void => {
        if (!isOpen) throw new Error('it is closed');
        this.writes += 1;
        clock.afterTurn(() => {
          if (this.fault === null) work();
          then(this.fault);
        });
      };
      done(null, {
        entriesAfter: Math.max(offer.committed, ...entries.keys()),
        fileOffset: file.length,
        addEntries: (list, then) =>
          write(() => {
            for (const one of list) entries.set(one.index, one);
          }, then),
        addBytes: (parts, then) =>
          write(() => {
            half.file = Buffer.concat([half.file, ...parts]);
            if (this.isRotting) half.file[half.file.length - 1] = 0;
            this.isRotting = false;
          }, then),
        complete: (_moved, then) => clock.afterTurn(() => then(this.#validate(half))),
        close: () => {
          this.opened -= isOpen ? 1 : 0;
          isOpen = false;
        },
      });
    });
  }

  #validate(half: NonNullable<Directory['half']>): DiskError | null {
    if (half.file.includes(0)) {
      this.half = null;
      return { code: 'DAMAGED', message: 'the snapshot does not read back as it was sent' };
    }
    this.complete = { offer: half.offer, entries: [...half.entries.keys()].sort((a, b) => a - b) };
    return null;
  }
}

/** One life of a follower. */
export class Follower {
  readonly directory: Directory;
  readonly receiver: SnapshotReceiver;
  committed = base.index;
  verdict: Declined | null = null;
  arrived = 0;

  constructor(id: MemberId, directory: Directory, world: TransferWorld) {
    this.directory = directory;
    this.receiver = new SnapshotReceiver({
      clock: world.clock,
      log: world.log,
      directory: {
        openIncoming: (offer, _signal, done) => directory.openIncoming(offer, world.clock, done),
      },
      snapshots: {
        dropIncoming: (upTo, done) => {
          if ((directory.half?.offer.header.base.index ?? 0) <= upTo) directory.half = null;
          world.clock.afterTurn(() => done(directory.half !== null));
        },
      },
      send: (to, message) => world.send(id, to, encodeTransfer(message)),
      fileWish: () => ({ format: 'pages', freeBytes: 1e12 }),
      validate: () => this.verdict ?? this.committed,
      arrived: () => {
        this.arrived += 1;
      },
    });
  }
}

/** The leader's part: it repeats its orders so often, milliseconds, and its id. */
const orderMillis = 200;
const leader = 99;

export class TransferWorld {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  readonly followers = new Map<MemberId, Follower>();
  readonly senders = new Map<MemberId, SnapshotSenders>();
  /** The senders that the leader names. */
  named: readonly MemberId[] = [1];
  /** The followers that a sender has told of a failure. */
  readonly failed: MemberId[] = [];
  readonly sent: Sent[] = [];
  /** Says whether a frame is lost on its way. */
  loses: (sent: Sent, number: number) => boolean = () => false;
  /** Sees each frame before it arrives. */
  onFrame: (sent: Sent) => void = () => {};
  /** Members that the leader believes to need a snapshot. */
  readonly waiting = new Set<MemberId>();
  /** Another member can send the records that are damaged. */
  isLeaving = false;
  /** Damaged entries that a sender met. */
  readonly met: Index[] = [];
  /** Those of member 1. */
  readonly source: Source;
  readonly snapshotSenders: SnapshotSenders;
  readonly #bytesPerSecond: number;
  readonly #onTheirWay: { readonly sent: Sent; readonly frame: Uint8Array }[] = [];

  constructor(source: Source, bytesPerSecond = 1e9) {
    this.source = source;
    this.#bytesPerSecond = bytesPerSecond;
    this.snapshotSenders = this.addSender(1, source);
  }

  /** A member with this log can send snapshots. */
  addSender(id: MemberId, source: Source): SnapshotSenders {
    const senders = new SnapshotSenders(this.#bytesPerSecond, {
      ...source.sources(this.clock),
      log: this.log,
      refs: new Refs(new Rng(id)),
      appliedIndex: () => source.index,
      files: {
        open: ({ wish: { format } }) =>
          format === source.storeFormat ? source.storeFile(format) : 'rows',
      },
      damageMet: (index) => {
        this.met.push(index);
        return this.isLeaving;
      },
      peers: {
        peerOf: (to) => `${to}`,
        member: (to) => ({ id: to, name: `follower${to}`, peerId: '', incarnation: '' }),
      },
      transport: {
        roundTripMillis: () => 0,
        send: (peer, _channel, frames) => this.send(id, Number(peer), frames.map(wholeOf)[0]),
      },
    });
    this.senders.set(id, senders);
    return senders;
  }

  /** A follower begins a life on a directory. */
  follow(id: MemberId, directory = new Directory()): Follower {
    const follower = new Follower(id, directory, this);
    this.followers.set(id, follower);
    return follower;
  }

  /** The leader tells a member that it needs a snapshot, from now on until one has arrived. */
  order(id: MemberId): void {
    this.waiting.add(id);
    const follower = this.followers.get(id);
    const needed = { index: this.source.baseIndex, term: 1, senders: this.named };
    if (follower?.arrived === 0) follower.receiver.needed(leader, { type: 'needed', ...needed });
  }

  send(from: MemberId, to: MemberId, frame: Uint8Array | undefined): boolean {
    if (frame === undefined) throw new Error('no frame');
    const sent = { from, to, message: decodeTransfer(frame), bytes: frame.length };
    const isLost = this.loses(sent, this.sent.length);
    this.sent.push(sent);
    if (sent.message.type === 'failed') this.failed.push(to);
    if (!isLost) this.#onTheirWay.push({ sent, frame: frame.slice() });
    return true;
  }

  /** Lets time pass in ticks of 10 ms, until something is so. */
  run(millis: number, isDone: () => boolean = () => false): void {
    for (let at = 0; at < millis && !isDone(); at += 10) {
      for (let turn = 0; turn < 40; turn++) {
        this.clock.settle();
        for (const { sent, frame } of this.#onTheirWay.splice(0)) this.#arrive(sent, frame);
        if (isDone()) return;
      }
      this.clock.pass(10);
      if (this.clock.monotonicMillis() % orderMillis > 0) continue;
      for (const id of this.waiting) this.order(id);
    }
  }

  /** Frames of one type, as sent. */
  messages<T extends TransferMessage['type']>(
    type: T,
  ): readonly Extract<TransferMessage, { type: T }>[] {
    return this.sent.flatMap(({ message }) =>
      message.type === type ? [message as Extract<TransferMessage, { type: T }>] : [],
    );
  }

  #arrive(sent: Sent, frame: Uint8Array): void {
    this.onFrame(sent);
    const message = decodeTransfer(frame);
    const [senders, follower] = [this.senders.get(sent.to), this.followers.get(sent.to)];
    switch (message.type) {
      case 'needed':
      case 'receiving':
      case 'keep':
        return;
      case 'wanted':
        return senders?.asked(sent.from, message.index, message.file);
      case 'taken':
      case 'declined':
        return senders?.answered(sent.from, message);
      default:
        return follower?.receiver.take(sent.from, message, frame.length);
    }
  }
}
