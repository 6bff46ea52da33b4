/**
 * A server as far as snapshots go: a machine that applies commands, files on a disk in memory, and
 * a log whose disk may be behind.
 */

import { Machine } from '../../src/machine/machine.js';
import type { RaftCore } from '../../src/raft/core.js';
import { Snapshotter } from '../../src/replica/snapshot/snapshotter.js';
import { decodeRows } from '../../src/wire/log/state-codec.js';
import { text } from '../machine/fixtures.js';
import { MemoryDisk } from '../storage/memory-disk.js';
import { SnapshotFixture } from '../storage/snapshot-fixture.js';
import { base } from '../storage/wal-fixture.js';
import { HandClock } from './hand-clock.js';

/** One life of a server, as far as snapshots go. The log is on disk as far as `persisted`. */
export class ServerRun {
  readonly clock = new HandClock();
  readonly fixture: SnapshotFixture;
  readonly machine: Machine;
  readonly snapshotter: Snapshotter;
  persisted = Number.POSITIVE_INFINITY;
  isUsed = false;
  readonly #requestEvery: number;
  #requestedAt: number;

  /** @param requestEvery a snapshot is requested after this many entries */
  constructor(requestEvery: number, disk = new MemoryDisk(), machine = new Machine(base)) {
    this.machine = machine;
    this.#requestEvery = requestEvery;
    this.#requestedAt = machine.appliedIndex;
    this.fixture = new SnapshotFixture(disk);
    const sink = { chunk: (bytes: Uint8Array) => decodeRows(bytes, () => {}), end: () => {} };
    this.fixture.files.load(
      () => sink,
      () => {},
    );
    this.settle();
    const status = () => ({
      persisted: this.persisted,
    });
    this.snapshotter = new Snapshotter({
      clusterId: 'cluster-1',
      machine,
      core: { status } as unknown as RaftCore,
      store: this.fixture.files,
      isUsed: () => this.isUsed,
      clock: this.clock,
      log: this.fixture.log,
    });
  }

  /** Applies so many entries as one slice. @param value
   * what each puts; its key if none is said. */
  apply(count: number, value: Uint8Array | null = null): void {
    for (let i = 0; i < count; i++) {
      const index = this.machine.appliedIndex + 1;
      const meta = { index, term: 1, timeMillis: index };
      const key = text(`key ${index % 7}`);
      const kept = value ?? key;
      const put = { op: 'put', tag: null, key, value: kept, lease: 0, prevKv: false } as const;
      this.machine.apply(meta, put);
    }
    if (this.machine.appliedIndex - this.#requestedAt < this.#requestEvery) return;
    this.#requestedAt = this.machine.appliedIndex;
    this.snapshotter.want(() => {});
  }

  settle(): void {
    this.fixture.disk.drain();
  }

  get names(): readonly string[] {
    return this.fixture.names();
  }

  /** Stops. @returns whether it was done without time passing. */
  stop(): boolean {
    let isDone = false;
    this.snapshotter.stop(() => {
      isDone = true;
    });
    this.settle();
    return isDone;
  }
}
