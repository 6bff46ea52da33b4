/**
 * A log over a disk in memory, driven synchronously: what the tests of the log share. Time passes
 * only when a test fires the timers.
 */

import { crc32 } from 'node:zlib';
import type { Log, LogFields } from '../../../src/core/base/log.ts';
import type { Entry, LogBase } from '../../../src/core/raft/types.ts';
import type { DiskError } from '../../../src/core/storage/disk/disk.ts';
import type { LogStore } from '../../../src/core/storage/log/log-store.ts';
import { createWal, type OpenedWal, openWal } from '../../../src/core/storage/log/open-wal.ts';
import type { WalDeps, WalOptions } from '../../../src/core/storage/log/wal-options.ts';
import { FakeClock } from '../fake-clock.ts';
import type { MemoryDisk } from './memory-disk.ts';

/** CRC-32 by zlib. */
export const checksum = (bytes: Uint8Array, seed: number): number => crc32(bytes, seed);

/** The base of the logs in the tests: created by three members. */
export const base: LogBase = {
  index: 3,
  term: 0,
  configurationIndex: 3,
  configuration: {
    voters: [1, 2, 3],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    members: [1, 2, 3].map((id) => ({
      id,
      peerId: `p${id}`,
      incarnation: `i${id}`,
      name: `n${id}`,
    })),
    reason: 'bootstrapped',
  },
};

/** A command entry of `size` bytes whose content follows from its index and term. */
export function command(index: number, term: number, size: number): Entry {
  const data = new Uint8Array(size);
  for (let i = 0; i < size; i++) data[i] = (index * 31 + term * 7 + i) & 0xff;
  const timeMillis = index * 1000 + term;
  return { index, term, kind: 'command', timeMillis, data, configuration: null, encoded: null };
}

/** Commands first … last of one term. */
export function commands(first: number, last: number, term: number, size: number): Entry[] {
  const entries: Entry[] = [];
  for (let index = first; index <= last; index++) entries.push(command(index, term, size));
  return entries;
}

/** A log that keeps nothing but the events' names. */
export class EventLog implements Log {
  readonly events: string[] = [];
  error(_fields: LogFields, event: string): void {
    this.events.push(event);
  }
  warn(_fields: LogFields, event: string): void {
    this.events.push(event);
  }
  info(_fields: LogFields, event: string): void {
    this.events.push(event);
  }
  debug(_fields: LogFields, event: string): void {
    this.events.push(event);
  }
}

/** One server's log over a `MemoryDisk`. */
export class WalFixture {
  readonly disk: MemoryDisk;
  readonly clock = new FakeClock();
  readonly log = new EventLog();
  readonly fatal: DiskError[] = [];
  readonly options: WalOptions;

  constructor(disk: MemoryDisk, options: Partial<WalOptions> = {}) {
    this.disk = disk;
    disk.isManual = true;
    this.options = {
      directory: 'data/wal',
      clusterId: 'cluster-1',
      memberId: 2,
      segmentBytesMax: 64 * 1024,
      ...options,
    };
  }

  get deps(): WalDeps {
    const { disk, clock, log } = this;
    return { disk, clock, log, checksum, onFatal: (error) => this.fatal.push(error) };
  }

  /** Creates a log. */
  create(): OpenedWal {
    return this.#wait((done) => createWal(this.options, base, this.deps, done));
  }

  open(): OpenedWal {
    return this.#wait((done) => openWal(this.options, this.deps, done));
  }

  /** The error with which opening fails, or null when it does not. */
  openError(): DiskError | null {
    let result: DiskError | null = null;
    openWal(this.options, this.deps, (error) => {
      result = error;
    });
    this.settle();
    return result;
  }

  /** Runs the disk and the turns of the loop until nothing happens. */
  settle(): void {
    while (this.disk.drain() + this.clock.endTurn() > 0);
  }

  /** Reads what is in the log, or throws its error. */
  read(store: LogStore, first: number, last: number, bytesMax = 1e9): readonly Entry[] {
    let result: readonly Entry[] | null = null;
    let failed: DiskError | null = null;
    store.read(first, last, bytesMax, (error, entries) => {
      failed = error;
      result = entries;
    });
    this.settle();
    if (failed !== null) throw new Error((failed as DiskError).message);
    if (result === null) throw new Error('the read never ended');
    return result;
  }

  /** Reads those of the entries `first` … `last` that the log or its archive has, or throws. */
  readRecords(store: LogStore, first: number, last: number): readonly Entry[] {
    const found: Entry[] = [];
    let left = Array.from({ length: last - first + 1 }, (_, i) => first + i);
    while (left.length > 0) {
      const before = left.length;
      store.readRecords(left, 1e9, (error, entries) => {
        if (error !== null) throw new Error(error.message);
        found.push(...entries.filter((entry) => entry !== null));
        left = left.slice(entries.length);
      });
      this.settle();
      if (left.length === before) throw new Error('the read never ended');
    }
    return found;
  }

  /** Stops the log in order. */
  close(store: LogStore): void {
    let isClosed = false;
    store.close(() => {
      isClosed = true;
    });
    this.settle();
    if (!isClosed) throw new Error('the log never closed');
  }

  #wait(begin: (done: (error: DiskError | null, opened: OpenedWal | null) => void) => void) {
    let result: OpenedWal | null = null;
    let failed: DiskError | null = null;
    begin((error, opened) => {
      failed = error;
      result = opened;
    });
    this.settle();
    if (failed !== null) throw new Error((failed as DiskError).message);
    if (result === null) throw new Error('opening never ended');
    return result as OpenedWal;
  }
}
