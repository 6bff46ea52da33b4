/**
 * The options of the Raft core: plain data, validated once, then frozen. Times are in ticks. The
 * driver sets the length of a tick (the server uses a fifth of its heartbeat interval).
 */

/** All options of the core. All are required; `raftOptionsDefault` has the usual values. */
export interface RaftOptions {
  /** Fewest ticks without a leader before a campaign; votes are rejected for as long. @default 6 */
  readonly electionTicksMin: number;
  /** Most ticks before a campaign; a leader without a quorum for as long resigns. @default 12 */
  readonly electionTicksMax: number;
  /** Ticks between two heartbeats of a leader. @default 1 */
  readonly heartbeatTicks: number;
  /** Extra ticks between the heartbeats of an idle cluster (idle.ts). The value must stand for the
   * same duration on all servers. @default 0 */
  readonly idlePauseTicks: number;
  /** Most bytes of entries in one append; a larger single entry is still sent. @default 512 KiB */
  readonly appendBytesMax: number;
  /** Most entries in one append. @default 4096 */
  readonly appendEntriesMax: number;
  /** Most appends in flight to one follower. @default 64 */
  readonly inflightMessagesMax: number;
  /** Most bytes of entries in flight to one follower. @default 8 MiB */
  readonly inflightBytesMax: number;
  /** Uncommitted bytes above which a leader rejects commands as OVERLOADED. @default 64 MiB */
  readonly uncommittedBytesMax: number;
  /** Memory for applied and persisted entries, for followers slightly behind. @default 16 MiB */
  readonly tailBytesMax: number;
  /** Ticks after which an unfinished leadership transfer is given up. @default 12 */
  readonly transferTicksMax: number;
  /** For this long after its start, a server that knows no leader yet campaigns only with the
   * pre-votes of all voters (docs/adr/0005). @default 0 */
  readonly unanimousTicks: number;
}

/** The defaults. The ratio of heartbeat to election timeout follows etcd's (1 to 10). */
export const raftOptionsDefault: RaftOptions = Object.freeze({
  electionTicksMin: 6,
  electionTicksMax: 12,
  heartbeatTicks: 1,
  idlePauseTicks: 0,
  appendBytesMax: 512 * 1024,
  appendEntriesMax: 4096,
  inflightMessagesMax: 64,
  inflightBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  tailBytesMax: 16 * 1024 * 1024,
  transferTicksMax: 12,
  unanimousTicks: 0,
});

/** Returns all errors of the options, one sentence each; empty when they are valid. */
export function validateRaftOptions(options: RaftOptions): readonly string[] {
  const errors: string[] = [];
  for (const [name, value] of Object.entries(options)) {
    const least = ['tailBytesMax', 'unanimousTicks', 'idlePauseTicks'].includes(name) ? 0 : 1;
    if (!Number.isSafeInteger(value) || value < least) {
      errors.push(`${name} must be a whole number of at least ${least}, not ${String(value)}`);
    }
  }
  if (options.electionTicksMin <= options.heartbeatTicks) {
    errors.push('electionTicksMin must exceed heartbeatTicks, or every pause is an election');
  }
  if (options.electionTicksMax <= options.electionTicksMin) {
    errors.push('electionTicksMax must exceed electionTicksMin, or two candidates tie for ever');
  }
  return errors;
}
