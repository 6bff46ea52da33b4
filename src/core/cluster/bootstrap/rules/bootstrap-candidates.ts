/**
 * Chooses the servers that create a cluster together: n that have all seen one another. If more
 * than n qualify, the choice depends only on what was seen. So servers with equal views choose
 * equally, and the chosen server with the lowest peer id proposes the bootstrap record.
 *
 * Safety does not depend on this choice, because a server signs only once (bootstrap.ts). The
 * choice only ensures that servers that can agree do agree.
 */

import type { BootstrapMember } from '../../../wire/bootstrap-record.ts';
import { byPeerId } from './bootstrap-record.ts';

/** A server without a cluster, and the servers that it sees. */
export interface Candidate extends BootstrapMember {
  /** The servers that this candidate reports to see, each as its `keyOf`. */
  readonly sees: ReadonlySet<string>;
}

/** Identifies one incarnation of a server's data directory. The key changes when the directory is
 * wiped, or the server starts its bootstrap over. */
export function keyOf({ peerId, incarnation }: Omit<BootstrapMember, 'name'>): string {
  return `${peerId} ${incarnation}`;
}

/** The names that several candidates have. People could not tell such servers apart, so none of
 * these servers creates a cluster. */
export function namesTwice(candidates: readonly BootstrapMember[]): ReadonlySet<string> {
  const once = new Set<string>();
  const twice = new Set<string>();
  for (const { name } of candidates) {
    if (once.has(name)) twice.add(name);
    once.add(name);
  }
  return twice;
}

/**
 * Chooses `count` bootstrap members, sorted by peer id; null while too few have all seen one
 * another. The search begins with the lowest peer id, and adds each candidate that sees and is seen
 * by all candidates chosen so far. If too few are found, the search begins again with the next peer
 * id.
 */
export function chosenBootstrapMembers(
  candidates: readonly Candidate[],
  count: number,
): readonly BootstrapMember[] | null {
  const twice = namesTwice(candidates);
  const named = candidates.filter(({ name }) => !twice.has(name)).sort(byPeerId);
  const sorted = wellConnected(named, count);
  for (let from = 0; from + count <= sorted.length; from++) {
    const chosen: Candidate[] = [];
    for (const each of sorted.slice(from)) {
      if (chosen.length < count && chosen.every((other) => seeEachOther(each, other))) {
        chosen.push(each);
      }
    }
    if (chosen.length === count) {
      return chosen.map(({ peerId, incarnation, name }) => ({ peerId, incarnation, name }));
    }
  }
  return null;
}

/** Removes candidates with fewer than `count` − 1 others that they see and are seen by, until none
 * is left to remove. So a partly disconnected server does not block the rest. */
function wellConnected(candidates: readonly Candidate[], count: number): readonly Candidate[] {
  const left = candidates.filter((each) => {
    const others = candidates.filter((other) => other !== each && seeEachOther(each, other));
    return others.length >= count - 1;
  });
  return left.length < candidates.length ? wellConnected(left, count) : left;
}

function seeEachOther(one: Candidate, other: Candidate): boolean {
  return one.sees.has(keyOf(other)) && other.sees.has(keyOf(one));
}
