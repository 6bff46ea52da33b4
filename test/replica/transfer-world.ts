/**
 * A leader and followers with nothing but snapshot transfers between them: real snapshot transfers
 * and intakes over logs, snapshots and data directories in memory that keep the contract of the
 * ports. Frames travel in turns; a test loses some, ends either side, and looks at what is on the
 * follower's disk.
 */

import { Rng } from '../../src/base/rng.js';
import { StoreDamageError } from '../../src/base/store.js';
import type { CoreStatus } from '../../src/raft/core.js';
import type { Entry, Index, MemberId } from '../../src/raft/types.js';
import { Refs } from '../../src/replica/consensus/driver.js';
import type { EncodedState, WantedRecords } from '../../src/replica/snapshot/outgoing-snapshot.js';
import { type Declined, SnapshotReceiver } from '../../src/replica/snapshot/snapshot-receiver.js';
import { SnapshotSenders } from '../../src/replica/snapshot/snapshot-senders.js';
import type { DiskError, Done } from '../../src/storage/disk/disk.js';
import type { LogStore, RecordsDone } from '../../src/storage/log/log-store.js';
import type {
  IncomingSnapshot,
  SnapshotOffer,
} from '../../src/storage/snapshots/snapshot-store.js';
import type { SnapshotHeader } from '../../src/wire/log/snapshot-codec.js';
import { decodeTransfer } from '../../src/wire/peer/transfer-codec.js';
import type { TransferMessage } from '../../src/wire/peer/transfer-messages.js';
import { entry } from '../raft/lone-core.js';
import { base } from '../storage/wal-fixture.js';
import { CollectedLog } from '../transport/transport-world.js';
import { HandClock } from './hand-clock.js';

const clusterId = 'cluster-1';

/** The length of each frame of a snapshot's file. */
export const frameBytes = 30_000;

/** A frame on its way. */
export interface Sent {
  readonly from: string;
  readonly to: string;
  readonly message: TransferMessage;
  readonly bytes: number;
}

/** A snapshot of a leader, and the log that belongs to it. */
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

  /** @param word what the snapshot's bytes are made of. */
  constructor(index: Index, word: string, recordBytes = 4000) {
    this.index = index;
    this.file = new Uint8Array(Buffer.alloc(300_000, `${word} ${index} `));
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
      this.encodedBytes += frameBytes;
      yield this.file.subarray(at, at + frameBytes);
    }
  }

  /** The machine's view of the entries with records. */
  retainedRecords(): WantedRecords {
    const recorded = [...this.recorded].sort((a, b) => a - b);
    let isOpen = true;
    this.openViews += 1;
    return {
      release: () => {
        isOpen = false;
        this.openViews -= 1;
      },
      *entries({ first, last }) {
        for (const index of recorded) {
          if (!isOpen) throw new Error('the view is released');
          if (index >= first && index <= last) yield { index, streams: ['s'] };
        }
      },
    };
  }

  /** Its log, in which each entry is a batch of its own. */
  store(clock: HandClock): Pick<LogStore, 'readRecords'> {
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
    clock: HandClock,
    done: (error: DiskError | null, incoming: IncomingSnapshot | null) => void,
  ): void {
    clock.afterTurn(() => {
      if (this.fault !== null) return done(this.fault, null);
      const entries = this.half?.entries ?? new Map<Index, Entry>();
      const kept = this.half?.offer.id === offer.id ? this.half.file : Buffer.alloc(0);
      const file = kept.subarray(0, kept.length - (kept.length % frameBytes));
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
        addBytes: (bytes, then) =>
          write(() => {
            half.file = Buffer.concat([half.file, bytes]);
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
  readonly name: string;
  readonly directory: Directory;
  readonly receiver: SnapshotReceiver;
  /** Who leads it. */
  leader = 'leader';
  committed = base.index;
  verdict: Declined | null = null;
  arrived = 0;

  constructor(name: string, directory: Directory, world: TransferWorld) {
    this.name = name;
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
      send: (peer, frame) => world.send(name, peer, frame),
      validate: (peer) => (peer === this.leader ? (this.verdict ?? this.committed) : null),
      arrived: () => {
        this.arrived += 1;
      },
    });
  }
}

export class TransferWorld {
  readonly clock = new HandClock();
  readonly log = new CollectedLog();
  readonly followers = new Map<string, Follower>();
  readonly failed: MemberId[] = [];
  readonly sent: Sent[] = [];
  /** Says whether a frame is lost on its way. */
  loses: (sent: Sent, number: number) => boolean = () => false;
  /** Sees each frame before it arrives. */
  onFrame: (sent: Sent) => void = () => {};
  /** Members that the core believes to be getting a snapshot. */
  readonly waiting = new Set<MemberId>();
  /** As members that have all. */
  readonly caughtUp = new Set<MemberId>();
  /** Another member is about to lead, for the leader's records are damaged. */
  isLeaving = false;
  /** Damaged entries that the leader met. */
  readonly met: Index[] = [];
  source: Source;
  snapshotSenders: SnapshotSenders;
  readonly #bytesPerSecond: number;
  readonly #onTheirWay: { readonly sent: Sent; readonly frame: Uint8Array }[] = [];

  constructor(source: Source, bytesPerSecond = 1e9) {
    this.source = source;
    this.#bytesPerSecond = bytesPerSecond;
    this.snapshotSenders = this.lead('leader', source);
  }

  /** Someone begins to lead with this log. */
  lead(name: string, source: Source): SnapshotSenders {
    this.source = source;
    this.snapshotSenders = new SnapshotSenders(this.#bytesPerSecond, {
      clock: this.clock,
      log: this.log,
      refs: new Refs(new Rng(this.sent.length + 1)),
      store: source.store(this.clock),
      encodeState: () => source.encodeState(),
      persistedIndex: () => source.persisted,
      machine: source,
      core: { status: () => this.#statusOf(source) },
      damageMet: (index) => {
        this.met.push(index);
        return this.isLeaving;
      },
      driver: {
        input: (input) => void (input.type === 'snapshotFailed' && this.failed.push(input.to)),
      },
      peers: {
        peerOf: (id) => `follower${id}`,
        member: (id) => ({ id, name: `follower${id}`, peerId: '', incarnation: '' }),
      },
      transport: {
        roundTripMillis: () => 0,
        send: (peer, _channel, frames) => this.send(name, peer, frames[0]),
      },
    });
    return this.snapshotSenders;
  }

  #statusOf({ baseIndex, index }: Source): CoreStatus {
    const all = [...this.waiting, ...this.caughtUp];
    const stateOf = (id: MemberId): string => (this.waiting.has(id) ? 'snapshot' : 'replicate');
    const progress = new Map(all.map((id) => [id, { state: stateOf(id), match: index }]));
    return { baseIndex, progress } as unknown as CoreStatus;
  }

  /** A follower begins a life on a directory. */
  follow(id: MemberId, directory = new Directory()): Follower {
    const follower = new Follower(`follower${id}`, directory, this);
    this.followers.set(follower.name, follower);
    return follower;
  }

  /** The core wants a member to get a snapshot. */
  order(id: MemberId): void {
    this.waiting.add(id);
    this.snapshotSenders.order(id);
  }

  send(from: string, to: string, frame: Uint8Array | undefined): boolean {
    if (frame === undefined) throw new Error('no frame');
    const sent = { from, to, message: decodeTransfer(frame), bytes: frame.length };
    const isLost = this.loses(sent, this.sent.length);
    this.sent.push(sent);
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
      this.snapshotSenders.ticked();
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
    const follower = this.followers.get(sent.to);
    if (follower !== undefined)
      follower.receiver.take(sent.from, decodeTransfer(frame), frame.length);
    else this.snapshotSenders.answered(sent.from, decodeTransfer(frame));
  }
}
