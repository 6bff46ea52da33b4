/**
 * What several parts of a member depend on. Each part picks the members that it uses, and adds its
 * own.
 */

import type { Clock } from '../base/clock.js';
import type { Log } from '../base/log.js';
import type { RaftCore } from '../raft/core.js';
import type { Reply } from '../state/commands/commands.js';
import type { Outcome } from './api.js';
import type { Driver, Refs } from './consensus/driver.js';

/** The disk of the data directory. */
export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

interface SharedDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly refs: Refs;
  readonly core: Pick<RaftCore, 'status'>;
  readonly driver: Pick<Driver, 'input'>;
  /** Brings a command into the log, here or through the leader. */
  readonly execute: (command: Uint8Array, answer: (outcome: Outcome<Reply>) => void) => void;
  /** The last known figures; null: unknown. @default unknown */
  readonly diskSpace?: (() => DiskSpace | null) | undefined;
  /** False while the disk is full. */
  readonly hasSpace: () => boolean;
  /** Whether a backup needs all that the log has, also records that were trimmed since it began. */
  readonly isHeld: () => boolean;
}

/** The shared dependencies with these names. */
export type PartDeps<Name extends keyof SharedDeps> = Pick<SharedDeps, Name>;
