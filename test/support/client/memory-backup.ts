/**
 * A backup of a cluster in memory: its state and its log at one moment, from which another cluster
 * goes on as `quorate snapshot restore` makes it.
 */

import type { Entry } from '../../../src/core/raft/types.ts';
import type {
  ReplacedCluster,
  StreamRecord,
} from '../../../src/service/proto/client/client-messages.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import {
  floorAt,
  numbersBehind,
  rowsForNewCluster,
} from '../../../src/service/state/new-cluster.ts';
import { MachineRestoring } from '../../../src/service/state/restoring.ts';
import type { FrozenState, StateRow } from '../../../src/service/state/snapshots/state-rows.ts';
import type { MemoryCluster } from './memory-cluster.ts';

/** What a backup is taken of. */
export type BackedUp = Pick<MemoryCluster, 'machine' | 'clusterId' | 'log' | 'records'>;

export class MemoryBackup {
  readonly log: ReadonlyMap<number, Entry>;
  readonly records: readonly StreamRecord[];
  /** What a cluster that replaces this one says of it. */
  readonly lost: ReplacedCluster;
  readonly #state: Omit<FrozenState, 'rows' | 'done'>;
  readonly #rows: readonly StateRow[];

  constructor({ machine, clusterId, log, records }: BackedUp) {
    const { rows, done, ...state } = machine.freeze();
    this.#state = state;
    this.#rows = [...{ [Symbol.iterator]: () => rows }];
    done();
    this.log = new Map(log);
    this.records = [...records];
    this.lost = { clusterId: clusterId ?? '', sharedIndex: state.base.index };
  }

  /** The machine of a new cluster. */
  restored(nowMillis: number): Machine {
    const floor = floorAt(nowMillis);
    const old = machineOf(this.#state, this.#rows.values());
    old.beginAnew(floor);
    const { rows, timeMillis, base, version } = old.freeze();
    const index = numbersBehind(base.index, floor);
    const { term, configuration } = base;
    const beginning = { index, term, timeMillis, reason: 'restored', bootstrapMember: 1 };
    const from = { base: { index, term, configuration, configurationIndex: index } };
    return machineOf({ ...from, timeMillis, version }, rowsForNewCluster(rows, beginning));
  }
}

function machineOf(state: Omit<FrozenState, 'rows' | 'done'>, rows: Iterator<StateRow>): Machine {
  const restoring = new MachineRestoring(state);
  for (let step = rows.next(); step.done !== true; step = rows.next()) restoring.take(step.value);
  return restoring.finish();
}
