/**
 * A follower that is sent a snapshot: a leader's log and snapshot in memory, and the follower's
 * data directory on a disk that may lose power at any step.
 */

import { joinBytes } from '../../../../src/core/base/encoding/join-bytes.ts';
import type { Entry, Index, LogBase } from '../../../../src/core/raft/types.ts';
import type { DiskError } from '../../../../src/core/storage/disk/disk.ts';
import type { OpenedWal } from '../../../../src/core/storage/log/open-wal.ts';
import { openIncoming } from '../../../../src/core/storage/snapshots/incoming-files.ts';
import { installSnapshot } from '../../../../src/core/storage/snapshots/installing.ts';
import { encodeSnapshot } from '../../../../src/core/storage/snapshots/snapshot-files.ts';
import type {
  IncomingSnapshot,
  SnapshotOffer,
} from '../../../../src/core/storage/snapshots/snapshot-store.ts';
import { countingSink, StateChunks } from '../../../../src/service/state/snapshots/state-codec.ts';
import { Bench } from '../../../support/state/fixtures.ts';
import { MemoryDisk } from '../../../support/storage/memory-disk.ts';
import { base, checksum, commands, WalFixture } from '../../../support/storage/wal-fixture.ts';

/** Segments of the follower, bytes. */
const segmentBytesMax = 8192;

/** The follower's own log: up to `committed` it is the leader's, and goes on in a way of its own.
 */
export const own = { committed: 80, last: 100, hardState: { term: 5, vote: 2 } } as const;

/** What the leader's log has: another term behind what the follower has committed. */
function leaderEntries(first: Index, last: Index): Entry[] {
  return [
    ...commands(first, Math.min(last, own.committed), 1, 200),
    ...commands(Math.max(first, own.committed + 1), last, 3, 200),
  ];
}

/** A snapshot as a leader has it, and its offer. */
export function leaderSnapshot(
  index: Index,
  { keys = 50, term = 3 } = {},
): { offer: SnapshotOffer; bytes: Uint8Array } {
  const bench = new Bench();
  for (let i = 0; i < keys; i++) bench.put(`key ${i}`, `value ${i} at ${index}`);
  const frozen = bench.machine.freeze();
  const at: LogBase = { ...base, index, term };
  const header = { clusterId: 'cluster-1', base: at, timeMillis: 1, version: 1 };
  const frames = encodeSnapshot(header, new StateChunks(frozen.rows), checksum);
  const bytes = joinBytes([...frames]);
  const { committed } = own;
  return { offer: { header, id: index, estimatedBytes: bytes.length, committed }, bytes };
}

/** One life of the follower, as far as its disk goes. */
export class Follower {
  readonly wal: WalFixture;
  /** The progress that verifications have reported. */
  readonly verifiedBytes: number[] = [];
  readonly #directory: { disk: MemoryDisk; directory: string; checksum: typeof checksum };

  constructor(disk: MemoryDisk) {
    this.wal = new WalFixture(disk, { directory: 'data/log', segmentBytesMax });
    this.#directory = { disk, directory: 'data', checksum };
  }

  /** A follower with its own log on disk. */
  static bootstrapped(): Follower {
    const follower = new Follower(new MemoryDisk());
    const { wal } = follower;
    const { store } = wal.create();
    const { committed, last, hardState } = own;
    const entries = [...commands(4, committed, 1, 200), ...commands(committed + 1, last, 2, 200)];
    store.append({ truncateFrom: null, hardState, entries }, () => {});
    wal.settle();
    wal.close(store);
    return follower;
  }

  /** Begins to take a snapshot, or goes on. */
  take(offer: SnapshotOffer, signal = new AbortController().signal): IncomingSnapshot | null {
    const { disk } = this.#directory;
    const order = {
      directory: this.#directory,
      logDirectory: 'data/log',
      segmentBytesMax,
    };
    const owner = { clusterId: 'cluster-1', memberId: 2 };
    let taken: IncomingSnapshot | null = null;
    openIncoming({ ...order, owner, signal, countingSink }, offer, (error, incoming) => {
      if (error !== null) throw new Error(error.message);
      taken = incoming;
    });
    disk.drain();
    return taken;
  }

  /** Sends what is missing, in parts, as far as the disk answers. @returns how it ended. */
  receive(
    incoming: IncomingSnapshot,
    bytes: Uint8Array,
    { last, parts = Number.POSITIVE_INFINITY }: { readonly last: Index; readonly parts?: number },
  ): DiskError | null | 'not complete' {
    let outcome: DiskError | null | 'not complete' = 'not complete';
    let left = parts;
    const next = (error: DiskError | null = null): void => {
      outcome = error ?? outcome;
      if (error !== null || left-- <= 0) return;
      const { entriesAfter, fileOffset } = incoming;
      const wanted = leaderEntries(entriesAfter + 1, Math.min(last, entriesAfter + 15));
      if (wanted.length > 0) return incoming.addEntries(wanted.filter(isSent), next);
      if (fileOffset < bytes.length) {
        return incoming.addBytes([bytes.subarray(fileOffset, fileOffset + 700)], next);
      }
      const moved = (verified: number): void => void this.verifiedBytes.push(verified);
      incoming.complete(moved, (fault) => {
        outcome = fault;
      });
    };
    next();
    this.wal.settle();
    incoming.close();
    this.wal.settle();
    return outcome;
  }

  /** Puts the snapshot in its place. @returns the error; `undefined`: it never ended. */
  install(): DiskError | null | undefined {
    let outcome: DiskError | null | undefined;
    installSnapshot(this.#directory, this.wal.options, this.wal.deps, (error) => {
      outcome = error;
    });
    this.wal.settle();
    return outcome;
  }

  open(): OpenedWal {
    return this.wal.open();
  }
}

/** The leader has no records left in these entries. */
function isSent({ index }: { readonly index: Index }): boolean {
  return index < 140 || index >= 150;
}
