/**
 * The hash by which servers compare their states, for tests that compare machines: the one of
 * production, without its pauses.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import { StateHashing } from '../../../src/core/replica/health/state-check.ts';
import { Machine } from '../../../src/service/state/machine.ts';
import { hashedState } from '../../../src/service/state/snapshots/hashed-state.ts';
import type { FrozenState, StateRow } from '../../../src/service/state/snapshots/state-rows.ts';
import { base } from './fixtures.ts';

// As it is before the simulator watches it: a comparison is no snapshot.
const { freeze } = Machine.prototype;

/** The hash of a machine's whole state. */
export function stateHash(machine: Machine): string {
  return frozenHash(freeze.call(machine, 'replicated'), machine);
}

/** The same of a part of a state. */
export function rowsHash(rows: Iterable<StateRow>): string {
  return frozenHash(
    {
      base,
      timeMillis: 0,
      version: 1,
      rows: rows[Symbol.iterator](),
      done: () => {},
    },
    new Machine(base),
  );
}

function frozenHash(frozen: FrozenState, keysOf: Machine): string {
  const turns: (() => void)[] = [];
  const after = (_: number, then: () => void) => {
    turns.push(then);
    return { cancel: () => {} };
  };
  let hash = '';
  new StateHashing(
    { freezeForHash: () => hashedState(frozen, keysOf.freezeKeys()) },
    { monotonicMillis: () => 0, after } as unknown as Clock,
    (found) => {
      hash = found as string;
    },
  );
  for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) turn();
  return hash;
}
