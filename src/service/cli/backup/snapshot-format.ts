/**
 * The interface by which `quorate snapshot` writes, verifies and restores the files of another
 * system.
 */

import type { Reported } from '../../tools/backup/backup.ts';
import type { RestoreArguments, RestoredCluster } from '../../tools/backup/restore-backup.ts';
import type { ParameterTable } from '../common/parameters.ts';

/** What a file contains: for `--json`, and in words. */
export interface Contents {
  readonly summary: object;
  readonly text: string;
  /** One more line to print. */
  readonly note?: string;
}

/** A restored cluster, with its data in words. */
export interface Restored {
  readonly restored: RestoredCluster<object>;
  readonly text: string;
  /** What the restore means for clients, one line. */
  readonly note: string;
}

/** A format of snapshot files. Its methods import what is large only when they are called. */
export interface SnapshotFormat {
  /** The value of `--format`. */
  readonly name: string;
  /** A few words for the help of `--format`. */
  readonly help: string;
  /** More flags of `snapshot restore`. They apply to files of every format. */
  readonly restoreParameters: ParameterTable;
  /** Turns those flags into options. The command's own flags override them. */
  restoreOptions(flags: object): Promise<RestoreArguments>;
  /** Whether a file begins like one of this format. */
  recognises(file: string): Promise<boolean>;
  /** Writes a file. @param backUp writes a backup of the cluster to the given path */
  save(
    file: string,
    backUp: (path: string) => Promise<unknown>,
    reported: Reported,
  ): Promise<Contents>;
  verify(file: string, reported: Reported): Promise<Contents>;
  restore(file: string, options: RestoreArguments, reported: Reported): Promise<Restored>;
}
