/**
 * Alarms that an operator has raised through etcd's API. They stay until they are cleared.
 *
 * Invariant: an alarm takes effect at its place in the log, so all servers reject the same writes.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { rejected } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Alarm, SetAlarm } from '../commands/cluster-commands.ts';
import type { ApplyMeta, Command, Reply } from '../commands/commands.ts';
import type { WriteOp } from '../commands/key-commands.ts';
import { kindOf, weightOf } from '../formats.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart } from '../state-part.ts';

/** The most alarms that can be raised at once: both types for each member of a large cluster. */
const alarmsMax = 128;

/** The part of the state machine that stores etcd's alarms, and rejects the writes they forbid. */
export class Alarms implements StatePart<SetAlarm, RowOf<'alarm'>> {
  #raised: readonly Alarm[] = [];

  /** The alarms that are raised now, the oldest first. */
  get raised(): readonly Alarm[] {
    return this.#raised;
  }

  /** Returns why an alarm forbids a command, or null. */
  validate(command: Command | WriteOp): ErrorInfo | null {
    if (this.#raised.length === 0) return null;
    if (command.op === 'writeOnce') return this.validate(command.write);
    const { op } = command;
    if (kindOf.command[op] !== 'keys' && op !== 'grantLease' && op !== 'revokeLease') return null;
    if (this.#raised.some(({ type }) => type === 'CORRUPT')) {
      return { code: 'DAMAGED', message: forbiddenBy('CORRUPT') };
    }
    const adds = weightOf(command as Command, () => true) === 'adds';
    return adds ? { code: 'STATE_FULL', message: forbiddenBy('NOSPACE') } : null;
  }

  apply(meta: ApplyMeta, { type, member, isRaised }: SetAlarm): Reply {
    const others = this.#raised.filter((one) => one.type !== type || one.member !== member);
    const wasRaised = others.length < this.#raised.length;
    if (isRaised && others.length >= alarmsMax) {
      return rejected(meta, 'TOO_LARGE', `there are already ${alarmsMax} alarms`);
    }
    if (isRaised !== wasRaised) this.#raised = isRaised ? [...others, { type, member }] : others;
    return { kind: 'alarmSet', wasRaised, index: meta.index, term: meta.term };
  }

  freeze(): FrozenPart {
    return { rows: this.#raised.map((alarm) => ({ kind: 'alarm', ...alarm })) };
  }

  restore({ type, member }: RowOf<'alarm'>): void {
    if (this.#raised.length >= alarmsMax) throw new StateRowError('too many alarms');
    this.#raised = [...this.#raised, { type, member }];
  }
}

function forbiddenBy(type: Alarm['type']): string {
  return `an operator has raised the alarm ${type}: clear it with etcdctl alarm disarm`;
}
