/**
 * Turns the state of one cluster into the first state of another. Data of clients stays. Members
 * and client sessions of the old cluster are removed: a client must learn that the outcome of its
 * last writes is unknown. The history of keys ends here (`Machine.beginAnew`).
 *
 * Invariant: the new cluster never reuses a number (log index, session, lease, revision, zxid) of
 * an earlier cluster. The state cannot tell which numbers these are: other clusters may have been
 * restored from the same state, or from a later state. So the numbers continue at the time in
 * microseconds, which no cluster overtakes: a cluster uses less than a million numbers a second.
 * Source: docs/adr/0032.
 */

import type { HistoryRow } from '../../core/machine/core-rows.ts';
import type { Configuration, Index, ReplacedCluster, Term } from '../../core/raft/types.ts';
import { revisionSkippedMax } from '../model/limits.ts';
import { table } from './rows/tables.ts';
import type { StateRow } from './snapshots/state-rows.ts';

/** A time in 2001, in microseconds since 1970. A clock that shows less was never set. */
const clockMicrosMin = 1_000_000_000_000_000;

/** If the clock cannot be trusted, a new cluster's revisions and ids begin at a multiple of
 * this. */
const stepNumbers = 1_000_000_000_000;

/** If the clock cannot be trusted, a new cluster skips at least this many revisions and ids: enough
 * for ten days at 100,000 a second. */
const freeNumbersMin = 100_000_000_000;

/** Returns a number above all revisions and ids that any cluster has used until `timeMillis` (since
 * 1970): that time in microseconds. Returns 0 for a time before 2001, or after 2112, which would
 * leave too few safe integers. */
export function floorAt(timeMillis: number): number {
  const micros = Math.floor(timeMillis * 1000);
  return micros >= clockMicrosMin && micros <= revisionSkippedMax ? micros : 0;
}

/**
 * Returns the first revision, zxid or id of a new cluster, far above the old cluster's. The result
 * exceeds `floor` only if it must, because a later restore would then begin below the result.
 * @param last the last known number of the old cluster
 * @param floor from `floorAt`. If `floor` is not above `last`, some clock is wrong, or was.
 */
export function numbersBehind(last: number, floor: number): number {
  if (floor > last) return floor;
  return (Math.floor((last + freeNumbersMin) / stepNumbers) + 1) * stepNumbers;
}

/** Returns `floor` (the number at which a new cluster's revisions should begin), raised if
 * necessary so that revisions continue at least `bump` above `revision`. */
export function bumpedFloor(floor: number, revision: number, bump: number): number {
  return revision + bump > numbersBehind(revision, floor) ? revision + bump : floor;
}

/** The most predecessor clusters that a configuration lists. Each replacement is the result of a
 * disaster, so the limit only keeps the list short. */
const replacedMax = 16;

/** Lists the predecessors of a new cluster: the `lost` clusters, followed by all clusters that the
 * old configuration had already replaced. */
export function replacedBy(
  lost: readonly ReplacedCluster[],
  { replaces = [] }: Configuration,
): readonly ReplacedCluster[] {
  return [...lost, ...replaces].slice(0, replacedMax);
}

/** The log position, time and first member with which a new cluster begins. */
export interface Beginning {
  readonly index: Index;
  readonly term: Term;
  readonly timeMillis: number;
  /** Why the cluster was created, in one line, for the history of configurations. */
  readonly reason: string;
  /** The member id of the new cluster's first voter. */
  readonly bootstrapMember: number;
}

/** Converts the snapshot rows of the old cluster into those of the new cluster: drops members,
 * client sessions and alarms. Call `Machine.beginAnew` before taking the rows. */
export function* rowsForNewCluster(
  rows: Iterator<StateRow>,
  { bootstrapMember, ...about }: Beginning,
): Generator<StateRow, void> {
  const noMember = { votersOutgoing: [], learners: [], learnersNext: [] };
  const bootstrapped: HistoryRow = { ...about, voters: [bootstrapMember], ...noMember };
  for (let step = rows.next(); step.done !== true; step = rows.next()) {
    const row = step.value;
    switch (row.kind) {
      case 'policy':
        yield row;
        yield { kind: 'history', ...bootstrapped };
        break;
      case 'tombstone':
      case 'history':
      case 'unused':
      case 'caller':
      case 'listings':
      case 'alarm':
      case 'session':
      case 'reply':
      case 'longReply':
        break;
      case 'stored':
        if (row.table !== table.sessionReplies.charCodeAt(0)) yield row;
        break;
      case 'lease':
        // The holder could not renew the lease while no cluster ran. Without a full new duration,
        // the lease could expire before the holder reconnects.
        yield { ...row, endMillis: null, isExtended: false };
        break;
      default:
        yield row;
    }
  }
}
