/**
 * What tests of streams share: the commands in few words, on a machine of their own.
 */

import type { SessionTag } from '../../../../../src/service/model/sessions/session-tag.ts';
import type { Reply, StreamChange } from '../../../../../src/service/state/commands/commands.ts';
import type { AppendConditions } from '../../../../../src/service/state/commands/key-commands.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

/** A machine with one stream in mind. */
export class StreamBench extends Bench {
  readonly name: string;

  constructor(name = 's') {
    super();
    this.name = name;
  }

  /** Appends so many records of so many bytes, under conditions. */
  add(
    count: number,
    conditions: Partial<AppendConditions> | null = null,
    { bytes = 1, tag = null }: { bytes?: number; tag?: SessionTag | null } = {},
  ): Reply {
    const records = Array.from({ length: count }, () => new Uint8Array(bytes));
    const plain = { op: 'append', tag, stream: this.name, records } as const;
    if (conditions === null) return this.apply(plain);
    const all = { expectSeq: null, fence: null, view: null, ...conditions };
    return this.apply({ ...plain, conditions: all });
  }

  change(change: StreamChange, tag: SessionTag | null = null): Reply {
    return this.apply({ op: 'changeStream', tag, stream: this.name, change });
  }

  seal(view: number | null = null): Reply {
    return this.change({ kind: 'seal', view });
  }

  openView(after: number): Reply {
    return this.change({ kind: 'openView', after });
  }

  trim(beforeSeq: number): Reply {
    return this.change({ kind: 'trim', beforeSeq });
  }

  retain(limits: { recordsMax?: number; bytesMax?: number; ageMillisMax?: number }): Reply {
    const none = { recordsMax: null, bytesMax: null, ageMillisMax: null };
    return this.change({ kind: 'setRetention', ...none, ...limits });
  }

  /** A leader says that so many milliseconds have passed; no wall clock reports it. */
  pass(millis: number): void {
    const { term } = this;
    const leaseMillis = this.machine.leases.time.leaseMillis + millis;
    this.apply(timeCheckpoint(leaseMillis, term));
  }

  /** First record kept, and next sequence. */
  get bounds(): readonly [number, number] | null {
    const found = this.machine.stream(this.name);
    return found === null ? null : [found.firstSeq, found.nextSeq];
  }
}

/** An error as code and what would have been right; another reply as its kind. */
export function word(reply: Reply): string {
  if (reply.kind !== 'rejected') return reply.kind;
  const { code, expected } = reply.error;
  return expected === undefined ? code : `${code} ${expected}`;
}
