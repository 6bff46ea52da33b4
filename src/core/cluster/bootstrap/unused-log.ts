/**
 * Finds out whether a log belongs to an unused cluster, before its server opens the network. The
 * store may be behind the log, so the rest of the log is applied in memory. That decides as the
 * running server would, because every entry of a cluster's only member gets committed.
 *
 * Invariant: a log counts as unused only after all its entries were applied.
 */

import type { StateMachine } from '../../machine/state-machine.ts';
import type { Entry, Membership } from '../../raft/types.ts';
import { closeOpened, type OpenedLog } from '../../replica/data-directory.ts';

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

/** Whether nothing that was read while opening the log shows that its cluster is used. */
export function mayBeUnused({ joinIndex }: Membership, { state, recovered }: OpenedLog): boolean {
  const { configurations } = recovered;
  const hadOthers = configurations.some(({ configuration }) => configuration.members.length > 1);
  // The state of a member that joined looks unused until the member has applied the log.
  return joinIndex === 0 && !hadOthers && state.machine.stage !== 'used';
}

/**
 * Applies the rest of a log that `mayBeUnused`, and closes it without changing the disk. An entry
 * that cannot be read or applied counts as a write. The member reports it when it gets there.
 */
export function checkUnused(opened: OpenedLog, done: (isUnused: boolean) => void): void {
  const { machine } = opened.state;
  const { lastIndex } = opened.recovered;
  const end = (isUnused: boolean): void => closeOpened(opened, () => done(isUnused));
  if (machine.appliedIndex >= lastIndex) return end(true);
  opened.store.read(machine.appliedIndex + 1, lastIndex, readBytesMax, (error, entries) => {
    const wasRead = error === null && entries.length > 0;
    if (wasRead && entries.every((entry) => staysUnused(machine, entry))) checkUnused(opened, done);
    else end(false);
  });
}

function staysUnused(machine: StateMachine, entry: Entry): boolean {
  try {
    if (entry.configuration !== null) machine.applyConfiguration(entry, entry.configuration);
    else if (entry.kind === 'noop') machine.applyNoop(entry);
    else machine.apply(entry, machine.formats.decode(entry.data));
  } catch {
    return false;
  }
  return machine.stage !== 'used';
}
