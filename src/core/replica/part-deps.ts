/**
 * The dependencies that several components of a replica share. Each component picks those that it
 * uses with `PartDeps`, and adds its own.
 */

import type { BaseDeps } from '../base/base-deps.ts';
import type { Outcome } from '../base/outcome.ts';
import type { AnyReply } from '../machine/state-machine.ts';
import type { RaftCore } from '../raft/core.ts';
import type { MemberId } from '../raft/types.ts';
import type { Driver, Refs } from './consensus/driver.ts';

/** The size and free space of the disk that holds the data directory. */
export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** Sends a request to another member's handler of that name. It needs no leader. */
export type AskMember = (
  member: MemberId,
  name: string,
  request: Uint8Array,
  answer: (outcome: Outcome<Uint8Array>) => void,
) => void;

interface SharedDeps extends BaseDeps {
  readonly refs: Refs;
  readonly core: Pick<RaftCore, 'status'>;
  readonly driver: Pick<Driver, 'input'>;
  /** Brings a command into the log, here or through the leader. */
  readonly execute: (command: Uint8Array, answer: (outcome: Outcome<AnyReply>) => void) => void;
  /**
   * Returns the last measured size and free space of the disk; null if unknown. @default unknown
   */
  readonly diskSpace?: (() => DiskSpace | null) | undefined;
  /** False while the disk is full. */
  readonly hasSpace: () => boolean;
  /**
   * Whether a backup in progress needs the whole log, including records that were trimmed since the
   * backup began.
   */
  readonly isHeld: () => boolean;
}

/** The shared dependencies with these names. */
export type PartDeps<Name extends keyof SharedDeps> = Pick<SharedDeps, Name>;
