/**
 * Turns the state of one cluster into the first state of another. Data of clients stays. Members
 * and client sessions of the old cluster are removed: a client must learn that the outcome of its
 * last writes is unknown. The history of keys ends here (`Machine.beginAnew`).
 *
 * Invariant: the new cluster never reuses a number (log index, session, lease, revision, zxid) of
 * an earlier one. The state cannot tell which numbers these are: other clusters may have been
 * restored from it, or from a later state. So the numbers continue at the time in microseconds,
 * which no cluster overtakes: it uses less than a million a second. Source: docs/adr/0032.
 */

import { revisionSkippedMax } from '../base/limits.js';
import type { Configuration, Index, ReplacedCluster, Term } from '../raft/types.js';
import { table } from './rows/tables.js';
import type { HistoryRow, StateRow } from './snapshots/state-rows.js';

/** A clock that shows less, a time in 2001, was never set. */
const clockMicrosMin = 1_000_000_000_000_000;

/** Without a clock, new numbers begin at a multiple of this. */
const stepNumbers = 1_000_000_000_000;

/** Without a clock, at least this many numbers are skipped: ten days at 100,000 a second. */
const freeNumbersMin = 100_000_000_000;

/** A number above all that clusters have used until this time, milliseconds since 1970. It is 0 for
 * a time before 2001, or after 2112, which would leave too few safe integers. */
export function floorAt(timeMillis: number): number {
  const micros = Math.floor(timeMillis * 1000);
  return micros >= clockMicrosMin && micros <= revisionSkippedMax ? micros : 0;
}

/**
 * Returns the first number of the new cluster. It does not go beyond `floor` unless it has to: a
 * later restore would begin below it.
 * @param last the last known number of the old cluster
 * @param floor from `floorAt`. If it is not above `last`, a clock is wrong, or was.
 */
export function numbersBehind(last: number, floor: number): number {
  if (floor > last) return floor;
  return (Math.floor((last + freeNumbersMin) / stepNumbers) + 1) * stepNumbers;
}

/** Raises a floor, if revisions would otherwise rise by less than `bump`. */
export function bumpedFloor(floor: number, revision: number, bump: number): number {
  return revision + bump > numbersBehind(revision, floor) ? revision + bump : floor;
}

/** Most replaced clusters that are listed. Each one is the result of a disaster; the limit only
 * keeps the list short. */
const replacedMax = 16;

/** Lists the clusters that a new one replaces: the lost ones, then all that those had replaced. */
export function replacedBy(
  lost: readonly ReplacedCluster[],
  { replaces = [] }: Configuration,
): readonly ReplacedCluster[] {
  return [...lost, ...replaces].slice(0, replacedMax);
}

/** How the new cluster begins. */
export interface Beginning {
  readonly index: Index;
  readonly term: Term;
  readonly timeMillis: number;
  /** One line, for the history of configurations. */
  readonly reason: string;
  /** The id of its first voter. */
  readonly bootstrapMember: number;
}

/** Converts rows of the old cluster, after `Machine.beginAnew`, into those of the new one. */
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
        // Its holder could not renew it meanwhile, so its full duration begins again.
        yield { ...row, endMillis: null, isExtended: false };
        break;
      default:
        yield row;
    }
  }
}
