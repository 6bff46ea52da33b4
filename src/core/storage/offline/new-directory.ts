/**
 * Creates the data directory of the first server of a cluster that is restored from a backup. The
 * result looks like the directory of a server whose log was compacted: a manifest based on a
 * snapshot, and the entries with stream records in separate segments. So a start opens it like any
 * other directory, and joining servers receive the snapshot as usual.
 *
 * Invariant: the identity is written last. Without the identity no start accepts the directory, so
 * a power loss at any moment is harmless.
 */

import type { Entry, LogBase, Membership } from '../../raft/types.ts';
import type { BackupChecksums } from '../backup/backup-format.ts';
import { readBackup } from '../backup/backup-reader.ts';
import { type Identity, saveIdentity } from '../directory/directory-files.ts';
import type { CheckedDirectory } from '../disk/checked-file.ts';
import type { Done } from '../disk/disk.ts';
import { foreignSegmentsFrom, saveManifest } from '../segments/manifest.ts';
import { ForeignSegments } from '../snapshots/foreign-segments.ts';
import { outputStep } from './output-file.ts';

/** Parameters of the new directory. */
export interface NewDirectoryInput {
  /** An existing, empty directory. */
  readonly directory: CheckedDirectory & BackupChecksums;
  readonly identity: Identity & { readonly membership: Membership };
  /** The log base with the new cluster's first configuration. The logs of joining servers start
   * from it. */
  readonly origin: LogBase;
  /** The position from which the new log starts. */
  readonly base: LogBase;
  /** Writes the snapshot at `base` into the directory, durably. */
  readonly writeSnapshot: () => Promise<void>;
  /** Path of the backup file from which log entries are copied; null: no entries are copied. */
  readonly backup: string | null;
  /** The entries that follow the backup's entries, in ascending order. @default there are none */
  readonly laterEntries?: AsyncIterable<readonly Entry[]> | undefined;
  /** Length at which a segment is closed, bytes. */
  readonly segmentBytesMax: number;
  /** Called with the bytes of the backup read so far, and the size of the backup. */
  readonly progress: (bytes: number, total: number) => void;
}

/** Creates the directory's content, durably. After an error the directory must be emptied.
 * @throws QuorateError when the disk fails; errors of `laterEntries` */
export async function writeNewDirectory(input: NewDirectoryInput): Promise<void> {
  const { directory: location, identity, origin, base } = input;
  const { disk, directory } = location;
  const logDirectory = `${directory}/log`;
  const segments = new ForeignSegments(
    {
      directory: location,
      logDirectory,
      owner: identity.membership,
      segmentBytesMax: input.segmentBytesMax,
      ranges: [],
      nextSegment: foreignSegmentsFrom,
    },
    0,
  );
  await outputStep((done) => disk.makeDirectory(logDirectory, done));
  try {
    await outputStep((done) => copyEntries(input, segments, done));
    for await (const entries of input.laterEntries ?? []) {
      await outputStep((done) => segments.add(entries, done));
    }
  } finally {
    segments.close();
  }
  await input.writeSnapshot();
  const begins = { hardState: { term: base.term, vote: 0 }, sequence: 1 };
  const manifest = { origin, base, firstSegment: 1, archive: segments.ranges, begins };
  await outputStep((done) =>
    saveManifest({ ...location, directory: logDirectory }, manifest, done),
  );
  await outputStep((done) => disk.syncDirectory(directory, done));
  await outputStep((done) => saveIdentity(location, identity, done));
}

function copyEntries(input: NewDirectoryInput, segments: ForeignSegments, done: Done): void {
  const { directory, backup, progress } = input;
  if (backup === null) return done(null);
  let hasReachedState = false;
  const sink = {
    entries: (entries: readonly Entry[], next: Done): void => {
      if (entries.length === 0) next(null);
      else segments.add(entries, next);
    },
    state: (): string => {
      hasReachedState = true;
      return 'only its entries are wanted here';
    },
    progress,
  };
  readBackup(backup, directory, sink, (error) => done(hasReachedState ? null : error));
}
