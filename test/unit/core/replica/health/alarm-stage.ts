/**
 * The alarm of a full disk by itself: what tests of it share.
 */

import type { ErrorInfo } from '../../../../../src/core/base/errors.ts';
import type { RaftCore } from '../../../../../src/core/raft/core.ts';
import type { Configuration, MemberId } from '../../../../../src/core/raft/types.ts';
import { DiskAlarm } from '../../../../../src/core/replica/health/disk-alarm.ts';
import type { Shortage } from '../../../../../src/core/storage/log/log-store.ts';
import type { DiskFitness } from '../../../../../src/core/wire/status/problems.ts';
import { encodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';
import { configurationOf } from '../../raft/lone-core.ts';

/** A disk without space. */
export const shortage: Shortage = {
  code: 'ENOSPC',
  directory: 'data/log',
  message: 'write: ENOSPC',
};

const toStream = { tag: null, stream: 'log' } as const;
const beforeSeq = { kind: 'trim', beforeSeq: 2 } as const;

/** One that frees space, and one that takes some. */
export const trim = encodeCommand({ op: 'changeStream', ...toStream, change: beforeSeq });
export const append = encodeCommand({ op: 'append', ...toStream, records: [new Uint8Array(9)] });

/** It frees space, and has 2 KiB. */
export const longTrim = encodeCommand({
  op: 'changeStream',
  ...toStream,
  stream: 's'.repeat(2048),
  change: beforeSeq,
});

/** The alarm of member 1 of some voters, among puppets. */
export class Stage {
  readonly clock = new FakeClock();
  readonly alarm: DiskAlarm;
  readonly reported: DiskFitness[] = [];
  readonly said: string[] = [];
  readonly full = new Set<string>();
  rejected: ErrorInfo | null = null;
  passes: (command: Uint8Array) => boolean = () => false;
  /** Segments of 1 MiB that the log can still write; an entry that is missing takes a tenth. */
  left = 1.25;
  expectsRoom = false;
  lastIndex = 9;
  commit = 9;
  configuration: Configuration = configurationOf(3);

  constructor() {
    const say = (_: unknown, event: string): void => void this.said.push(event);
    this.alarm = new DiskAlarm({
      self: 1,
      clock: this.clock,
      log: { debug: say, info: say, warn: say, error: say },
      core: { status: () => this.#status() },
      requests: {
        rejectCommands: (reason, passes = () => false) => {
          this.rejected = reason;
          this.passes = passes;
        },
      },
      store: { segmentLeft: ({ entries, bytes }) => this.left - entries / 10 - bytes / 2 ** 20 },
      machine: new Machine(base),
      expectsRoom: () => this.expectsRoom,
      gossip: {
        disk: (fitness) => void this.reported.push(fitness),
        isDiskFull: (peer) => this.full.has(peer),
      },
    });
  }

  pass(millis: number): void {
    this.clock.pass(millis);
    this.alarm.ticked();
  }

  #status(): ReturnType<RaftCore['status']> {
    const { configuration, lastIndex, commit } = this;
    const status = { configuration, lastIndex, commit };
    return status as unknown as ReturnType<RaftCore['status']>;
  }
}

/** How gossip calls a member. */
export function peerOf(stage: Stage, id: MemberId): string {
  return stage.configuration.members.find((member) => member.id === id)?.peerId ?? '';
}
