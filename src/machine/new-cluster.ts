/**
 * Turns the state of one cluster into the first state of another. Data of clients stays. Members
 * and client sessions of the old cluster are removed: a client must learn that the outcome of its
 * last writes is unknown. The history of keys ends here (`Machine.beginAnew`).
 *
 * Invariant: the new cluster never reuses a number (log index, session, lease, revision) that the
 * old one may have assigned after this state was saved. All numbers continue far above. So no
 * number that a client remembers gets a second meaning.
 */

import type { Configuration, Index, ReplacedCluster, Term } from '../raft/types.js';
import type { HistoryRow, StateRow } from './snapshot/state-rows.js';

/** New numbers begin at a multiple of this. */
const stepNumbers = 1_000_000_000_000;

/** At least this many numbers are skipped: ten days at 100,000 a second. */
const freeNumbersMin = 100_000_000_000;

/** Returns the first number of the new cluster, when `last` is the last known one of the old. */
export function numbersBehind(last: number): number {
  return (Math.floor((last + freeNumbersMin) / stepNumbers) + 1) * stepNumbers;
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
  readonly foundingMember: number;
}

/** Converts rows of the old cluster, after `Machine.beginAnew`, into those of the new one. */
export function* rowsForNewCluster(
  rows: Iterator<StateRow>,
  { foundingMember, ...about }: Beginning,
): Generator<StateRow, void> {
  const noMember = { votersOutgoing: [], learners: [], learnersNext: [] };
  const bootstrapped: HistoryRow = { ...about, voters: [foundingMember], ...noMember };
  for (let step = rows.next(); step.done !== true; step = rows.next()) {
    const row = step.value;
    switch (row.kind) {
      case 'policy':
        yield row;
        yield { kind: 'history', ...bootstrapped };
        break;
      case 'tombstone':
      case 'history':
      case 'caller':
      case 'listings':
      case 'alarm':
      case 'session':
      case 'reply':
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
