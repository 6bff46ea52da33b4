/**
 * Small things that the machine's tests share.
 */

import { PackedRows } from '../../../src/core/base/encoding/packed-rows.ts';
import type { Configuration, LogBase, MemberId } from '../../../src/core/raft/types.ts';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import type { Command, Reply } from '../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../src/service/state/restoring.ts';

/** A configuration of these voters and learners. */
export function configurationOf(
  voters: readonly MemberId[],
  learners: readonly MemberId[] = [],
  reason = 'test',
): Configuration {
  return {
    voters,
    votersOutgoing: [],
    learners,
    learnersNext: [],
    members: [...voters, ...learners]
      .toSorted((a, b) => a - b)
      .map((id) => ({ id, peerId: `p${id}`, incarnation: `i${id}`, name: `n${id}` })),
    reason,
  };
}

/** The bootstrap record of one server. */
export const base: LogBase = {
  index: 1,
  term: 0,
  configuration: configurationOf([1], [], 'bootstrapped'),
  configurationIndex: 1,
};

/** A machine and the log that feeds it. */
export class Bench {
  readonly machine = new Machine(base);
  term = 1;
  timeMillis = 1000;

  /** Applies one more command. */
  apply(command: Command): Reply {
    return this.machine.apply(this.meta(), command);
  }

  /** Opens a session. @returns its number. */
  register(): number {
    const reply = this.apply({ op: 'registerSession' });
    if (reply.kind !== 'session') throw new Error('no session');
    return reply.session;
  }

  append(stream: string, count: number, tag: SessionTag | null = null): Reply {
    const records = Array.from({ length: count }, () => text('r'));
    return this.apply({ op: 'append', tag, stream, records });
  }

  put(key: string, value: string, tag: SessionTag | null = null): Reply {
    const bytes = { key: text(key), value: text(value) };
    return this.apply({ op: 'put', tag, ...bytes, lease: 0, prevKv: false });
  }

  delete(key: string): Reply {
    return this.apply({ op: 'deleteRange', tag: null, key: text(key), end: null, prevKv: false });
  }

  /** The entry after the last one. */
  meta(): { index: number; term: number; timeMillis: number } {
    return {
      index: this.machine.appliedIndex + 1,
      term: this.term,
      timeMillis: this.timeMillis,
    };
  }
}

/** A string's bytes. */
export function text(value: string): Uint8Array {
  return new Uint8Array(Buffer.from(value));
}

/** The code of an error, or the kind of another reply. */
export function outcome(reply: Reply): string {
  return reply.kind === 'rejected' ? reply.error.code : reply.kind;
}

/** The number of rows in a table of the store. */
export function countRows(machine: Machine, letter: string): number {
  return storedKeys(machine).filter((key) => key[0] === letter).length;
}

/** The keys of all rows in the store. */
export function storedKeys(machine: Machine): string[] {
  const { rows, done } = machine.freeze();
  const all = [...{ [Symbol.iterator]: () => rows }];
  done();
  const runs = all.flatMap((row) => (row.kind === 'stored' ? [row.run] : []));
  return [...new PackedRows(runs)].map(([key]) => key);
}

/** A machine that was built from a snapshot of this one. */
export function restored(machine: Machine): Machine {
  const frozen = machine.freeze();
  const restoring = new MachineRestoring(frozen);
  for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
  frozen.done();
  return restoring.finish();
}
