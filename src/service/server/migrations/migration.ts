/**
 * What a migration is: one step from a format of stored data to the next. Only the steps read the
 * files of an old format, and only migrate-directory.ts and migrate-backup.ts run them. Old log
 * entries are not converted, so the state machine keeps its rules for them. Source: docs/adr/0041.
 */

/** The fields of `identity.json`, in any format. */
export type IdentityFields = Readonly<Record<string, unknown>>;

/** Receives how many bytes of an old file are read, and about how many it has. */
export type MigrationProgress = (bytes: number, total: number) => void;

/** One step. Its `from` is the `to` of the step before it. */
export interface Migration {
  /** The formats of the data directory before and after the step, as `identity.json` has them. */
  readonly from: number;
  readonly to: number;
  /** Converts the identity. @param clusterName the cluster that the server's settings name */
  identity(old: IdentityFields, clusterName: string): IdentityFields;
  /**
   * Writes the subdirectories that change, such as `store`, into the empty directory `work`. Each
   * replaces the subdirectory of that name. They must be verified and on disk when the promise
   * resolves. A step changes nothing in `data`, so a crash or an error needs no cleanup of its own.
   * @throws QuorateError; an error of the system, with its `code`
   */
  parts(data: string, work: string, progress: MigrationProgress): Promise<void>;
  /** Set if the step changes backup files. */
  readonly backup?: {
    /** The format in the preamble of the files that the step reads. */
    readonly from: number;
    /** Writes the backup `source` in the next format as `target`.
     * @returns the SHA-256 that `source` records, hex
     * @throws QuorateError if `source` is damaged, or the disk fails */
    convert(source: string, target: string, progress: MigrationProgress): Promise<string>;
  };
}
