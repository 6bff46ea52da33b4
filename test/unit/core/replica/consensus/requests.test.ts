/**
 * Requests: each is answered exactly once, with the reply of its own entry or with the truth that
 * nobody knows. The core is a puppet: rows say what it accepts, rejects and applies.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../../../../src/core/base/errors.ts';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Input, Proposal } from '../../../../../src/core/raft/inputs.ts';
import { type Driver, Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import { Requests } from '../../../../../src/core/replica/consensus/requests.ts';
import type { Admission } from '../../../../../src/core/replica/replica-service.ts';
import { Combiner } from '../../../../../src/service/serving/combiner.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply } from '../../../../../src/service/state/commands/commands.ts';
import { machineFormats } from '../../../../../src/service/state/machine-formats.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { entry } from '../../raft/lone-core.ts';

const reply: Reply = { kind: 'closed', index: 9, term: 2 };
const command = encodeCommand({ op: 'closeSession', session: 1 });

/** The requests of member 1. */
class Stage {
  readonly clock = new FakeClock();
  readonly proposals: Proposal[] = [];
  readonly forwarded: number[] = [];
  /** The number of each forwarded command, and its receiver. */
  readonly sent: string[] = [];
  readonly answers: string[] = [];
  /** What the core was told to be committed. */
  readonly committed: (readonly [number, number])[] = [];
  reach = Number.POSITIVE_INFINITY;
  hasLink = true;
  gated: ErrorInfo | null = null;
  /** The commands to which `gated` applies. */
  isGated = (_: Command): boolean => true;
  quota: Admission = { ok: true, value: {} };
  readonly requests: Requests<Reply>;

  constructor() {
    const driver = {
      propose: (proposal: Proposal) => void this.proposals.push(proposal),
      input: (input: Input) => {
        if (input.type === 'committed') this.committed.push([input.index, input.term]);
      },
    };
    this.requests = new Requests<Reply>(1, {
      formats: machineFormats,
      combine: (ports) => new Combiner(ports),
      driver: driver as unknown as Driver,
      clock: this.clock,
      refs: new Refs(new Rng(1)),
      port: {
        forward: (to, message) => {
          if (!this.hasLink || message.type !== 'execute') return false;
          this.forwarded.push(message.ref);
          const sent = decodeCommand(message.command);
          if (sent.op === 'closeSession') this.sent.push(`${sent.session} to ${to}`);
          return true;
        },
        leaderHint: () => undefined,
        noLeader: () => ({ code: 'NO_LEADER', message: 'a majority is missing' }),
      },
      gate: (bytes) => (this.gated && this.isGated(decodeCommand(bytes)) ? this.gated : null),
      quota: () => this.quota,
      reach: () => this.reach,
      electionMillis: () => 600,
    });
  }

  execute(bytes = command): void {
    this.requests.execute(bytes, (outcome: Outcome<Reply>) => {
      this.answers.push(outcome.ok ? outcome.value.kind : outcome.error.code);
    });
  }

  /** Executes commands that `sent` shows by these numbers. */
  executeNumbered(...numbers: number[]): void {
    for (const session of numbers) this.execute(encodeCommand({ op: 'closeSession', session }));
  }

  /** Member 2 refuses the forwarded request at this position. */
  refuse(at: number): void {
    const error = { code: 'NOT_LEADER', message: '' } as const;
    this.requests.answered(2, { type: 'notExecuted', ref: this.forwarded[at]!, error });
  }

  pass(millis: number): void {
    this.clock.pass(millis);
    this.requests.ticked();
  }
}

/** A leader of term 2 with one request in its log at index 9. */
function inLog(): Stage {
  const stage = new Stage();
  stage.requests.leaderChanged(1);
  stage.execute();
  stage.requests.accepted(stage.proposals[0]!.ref, 9, 2);
  return stage;
}

test('a request is answered with the reply of its entry, once', () => {
  const stage = inLog();
  stage.requests.applied(entry(9, 2, 'x'), reply);
  stage.requests.applied(entry(9, 2, 'x'), reply);
  assert.equal(stage.answers, ['closed']);
  assert.is(stage.requests.waiting, 0);
});

test('writes go alone and in order while the gate refuses a shared entry', () => {
  const stage = new Stage();
  stage.gated = { code: 'UPGRADE_PENDING', message: '' };
  stage.isGated = ({ op }) => op === 'shared';
  stage.requests.leaderChanged(1);
  const [key, value] = [Uint8Array.of(1), new Uint8Array()];
  const writes = [1, 2, 3].map((sequence): Command => {
    const tag = { session: 1, sequence, acknowledgedBelow: 1 };
    return { op: 'put', tag, key, value, lease: 0, prevKv: false };
  });
  for (const write of writes) stage.requests.execute(encodeCommand(write), () => {});
  stage.clock.settle();
  assert.equal(
    stage.proposals.map(({ data }) => data),
    writes.map((write) => encodeCommand(write)),
  );
});

test('the first command of a new leader comes before those that waited for it', () => {
  const stage = new Stage();
  stage.execute();
  const first = encodeCommand({ op: 'raiseVersion', version: 2 });
  stage.requests.leaderChanged(1, false, () => stage.requests.execute(first, () => {}));
  assert.equal(
    stage.proposals.map(({ data }) => data),
    [first, command],
  );
});

test('a command that cannot be decoded does not reach the log, whoever brings it', () => {
  const stage = new Stage();
  stage.requests.leaderChanged(1);
  for (const way of ['execute', 'executeHere'] as const) {
    stage.requests[way](command.subarray(0, -1), (outcome) => {
      stage.answers.push(outcome.ok ? 'applied' : outcome.error.code);
    });
  }
  assert.equal([stage.answers, stage.proposals], [['BAD_REQUEST', 'BAD_REQUEST'], []]);
});

test('a leader that takes no commands rejects them, whoever brings them', () => {
  const stage = inLog();
  const error = { code: 'DISK_FAILED', message: 'full', retryAfterMillis: 500 } as const;
  stage.requests.rejectCommands(error);
  stage.execute();
  const forwarded: (string | number | undefined)[] = [];
  stage.requests.executeHere(command, (outcome) => {
    if (!outcome.ok) forwarded.push(outcome.error.code, outcome.error.retryAfterMillis);
  });
  assert.equal([stage.answers, forwarded], [['DISK_FAILED'], ['DISK_FAILED', 500]]);
  assert.is(stage.proposals.length, 1, 'nothing of it came to the core');
  stage.requests.applied(entry(9, 2, 'x'), reply);
  assert.is(stage.answers.at(-1), 'closed', 'what was in the log ends as ever');
  // As a follower it only passes on.
  stage.requests.leaderChanged(2);
  stage.execute();
  assert.is(stage.forwarded.length, 1);
  stage.requests.leaderChanged(1);
  stage.requests.rejectCommands(null);
  stage.execute();
  assert.is(stage.proposals.length, 2);
});

test('a leader that takes no commands takes those that pass', () => {
  const stage = inLog();
  const error = { code: 'DISK_FAILED', message: 'full' } as const;
  stage.requests.rejectCommands(error, (bytes) => bytes === command);
  stage.execute();
  assert.is(stage.proposals.length, 2);
  stage.requests.rejectCommands(error, () => false);
  stage.execute();
  assert.equal(stage.answers, ['DISK_FAILED']);
  assert.is(stage.proposals.length, 2);
});

test('memory that a command has reserved is released once, when it is answered', () => {
  const stage = inLog();
  let releases = 0;
  stage.quota = { ok: true, value: { release: () => void releases++ } };
  stage.execute();
  assert.is(releases, 0);
  stage.requests.stop({ code: 'STOPPING', message: 'stopping' });
  assert.is(releases, 1);
});

test('a command waits through a transfer without reserved memory, and is then forwarded', () => {
  const stage = inLog();
  let releases = 0;
  stage.quota = { ok: true, value: { release: () => void releases++ } };
  stage.execute();
  const transferring = { type: 'rejected', code: 'NOT_LEADER', message: '', leader: 1 } as const;
  for (let tick = 1; tick <= 3; tick++) {
    if (tick > 1) stage.pass(150);
    stage.requests.rejected({ ...transferring, ref: stage.proposals[tick]!.ref });
    assert.equal([releases, stage.answers], [tick, []]);
  }
  stage.requests.leaderChanged(2);
  assert.equal([stage.forwarded.length, releases], [1, 3]);
});

test('a leader takes nothing that the state has no space for; the others do not check', () => {
  const stage = inLog();
  stage.quota = { ok: false, error: { code: 'STATE_FULL', message: 'full' } };
  stage.execute();
  assert.equal(stage.answers, ['STATE_FULL']);
  assert.is(stage.proposals.length, 1);
  stage.requests.leaderChanged(2);
  stage.execute();
  assert.is(stage.forwarded.length, 1);
});

test('trap 37: an entry of another term at its index has overtaken it', () => {
  const stage = inLog();
  stage.requests.applied(entry(9, 3, 'x'), reply);
  assert.equal(stage.answers, ['LEADER_CHANGED']);
});

test('trap 37: an entry without a reply at its index has overtaken it', () => {
  const stage = inLog();
  stage.requests.applied(entry(9, 2), null);
  assert.equal(stage.answers, ['LEADER_CHANGED']);
});

test('trap 42: what is in the log when a leadership ends is uncertain, never repeated', () => {
  const stage = inLog();
  stage.requests.leaderChanged(2);
  assert.equal(stage.answers, ['LEADER_CHANGED']);
  stage.requests.applied(entry(9, 2, 'x'), reply);
  stage.requests.ticked();
  assert.equal(stage.answers, ['LEADER_CHANGED']);
  assert.equal(stage.forwarded, []);
});

test('trap 42: what was passed on is uncertain when the link breaks, and never repeated', () => {
  const stage = new Stage();
  stage.requests.leaderChanged(2);
  stage.execute();
  assert.is(stage.forwarded.length, 1);
  stage.requests.linkDown(2);
  assert.is(stage.answers.length, 1);
  stage.requests.answered(2, {
    type: 'executed',
    ref: stage.forwarded[0]!,
    index: 9,
    term: 2,
    reply,
  });
  assert.is(stage.answers.length, 1);
  assert.is(stage.forwarded.length, 1);
});

/** A follower that has sent the writes 1 to 3 to its leader, member 2. */
function withThreeSent(): Stage {
  const stage = new Stage();
  stage.requests.leaderChanged(2);
  stage.executeNumbered(1, 2, 3);
  stage.sent.length = 0;
  return stage;
}

test('the successor gets the writes in order, once the last one has come back', () => {
  const stage = withThreeSent();
  stage.refuse(1);
  stage.executeNumbered(4);
  stage.requests.leaderChanged(3, true);
  stage.executeNumbered(5);
  assert.equal(stage.sent, []);
  stage.refuse(2);
  assert.equal(stage.sent, ['2 to 3', '3 to 3', '4 to 3', '5 to 3']);
  stage.requests.appliedUpTo(9);
  const ref = stage.forwarded[0]!;
  stage.requests.answered(2, { type: 'executed', ref, index: 9, term: 2, reply });
  assert.equal(stage.answers, ['closed'], 'the former leader answers what is in its log');
});

test('a leader whose transfer has failed gets the writes again, in order', () => {
  const stage = withThreeSent();
  stage.refuse(1);
  stage.executeNumbered(4);
  stage.pass(150);
  assert.equal(stage.sent, [], 'write 3 may still come back');
  stage.refuse(2);
  stage.pass(10);
  assert.equal([stage.sent, stage.answers], [['2 to 2', '3 to 2', '4 to 2'], []]);
});

test('a former leader is waited for only after a handover, and for one election timeout', () => {
  const failed = ['LEADER_CHANGED', 'LEADER_CHANGED', 'LEADER_CHANGED'];
  const lost = withThreeSent();
  lost.requests.leaderChanged(3, false);
  lost.executeNumbered(4);
  assert.equal([lost.answers, lost.sent], [failed, ['4 to 3']]);
  const silent = withThreeSent();
  silent.requests.leaderChanged(3, true);
  silent.executeNumbered(4);
  silent.pass(599);
  assert.equal([silent.answers, silent.sent], [[], []]);
  silent.pass(1);
  assert.equal([silent.answers, silent.sent], [failed, ['4 to 3']]);
});

// [what happens to a leader that has handed over, the answer to the request in its log]
const leftInLog: [string, (stage: Stage) => void, string][] = [
  ['applies it', ({ requests }) => requests.applied(entry(9, 2, 'x'), reply), 'closed'],
  ['hears nothing more', (stage) => stage.pass(600), 'LEADER_CHANGED'],
  ['leads again', ({ requests }) => requests.leaderChanged(1, true), 'LEADER_CHANGED'],
  ['stops', ({ requests }) => requests.stop({ code: 'STOPPING', message: '' }), 'LEADER_CHANGED'],
];

for (const [what, happen, answer] of leftInLog) {
  test(`after a handover, a request in the log is answered when the server ${what}`, () => {
    const stage = inLog();
    stage.requests.leaderChanged(0, true);
    stage.requests.leaderChanged(2, true);
    assert.equal(stage.answers, []);
    happen(stage);
    assert.equal([stage.answers, stage.requests.waiting], [[answer], 0]);
  });
}

test('writes that are held for a successor count, and stay within their limit', () => {
  const stage = withThreeSent();
  stage.refuse(0);
  for (let i = 0; i < 17; i++) stage.execute(new Uint8Array(1024 * 1024 - 100));
  assert.equal([stage.answers, stage.requests.waiting], [['NO_LEADER'], 19]);
  assert.is(stage.requests.usages()[1]?.overflows, 1);
});

test('what nobody took waits for a leader, and goes there once', () => {
  const stage = new Stage();
  stage.execute();
  assert.is(stage.requests.waiting, 1);
  stage.requests.leaderChanged(2);
  assert.is(stage.forwarded.length, 1);
  const [ref] = stage.forwarded;
  stage.requests.appliedUpTo(9);
  stage.requests.answered(2, { type: 'executed', ref: ref!, index: 9, term: 2, reply });
  assert.equal(stage.answers, ['closed']);
});

test('an answer from another member than the one asked answers nothing', () => {
  const stage = new Stage();
  stage.requests.leaderChanged(2);
  stage.execute();
  stage.requests.answered(3, {
    type: 'executed',
    ref: stage.forwarded[0]!,
    index: 9,
    term: 2,
    reply,
  });
  assert.equal(stage.answers, []);
  stage.requests.appliedUpTo(9);
  stage.requests.answered(2, {
    type: 'executed',
    ref: stage.forwarded[0]!,
    index: 9,
    term: 2,
    reply,
  });
  assert.equal(stage.answers, ['closed']);
});

/** A follower whose leader has applied requests of its clients at entries 8 and 9, and it has not.
 *  */
function behind(): Stage {
  const stage = new Stage();
  stage.requests.leaderChanged(2);
  stage.requests.appliedUpTo(7);
  for (const index of [8, 9]) {
    stage.execute();
    const ref = stage.forwarded.at(-1)!;
    stage.requests.answered(2, { type: 'executed', ref, index, term: 2, reply });
  }
  return stage;
}

test('a follower answers a write once it has applied it too', () => {
  const stage = behind();
  assert.equal([stage.answers, stage.requests.waiting], [[], 2]);
  assert.equal(stage.committed, [
    [8, 2],
    [9, 2],
  ]);
  stage.requests.appliedUpTo(8);
  assert.equal(stage.answers, ['closed']);
  stage.requests.leaderChanged(0);
  stage.requests.linkDown(2);
  assert.equal(stage.answers, ['closed'], 'it is committed: the leader next, it will be applied');
  stage.requests.appliedUpTo(9);
  stage.requests.appliedUpTo(10);
  assert.equal([stage.answers, stage.requests.waiting], [['closed', 'closed'], 0]);
});

test('a follower that cannot apply a write soon answers it all the same', () => {
  const slow = behind();
  slow.clock.pass(999);
  slow.requests.ticked();
  assert.equal(slow.answers, []);
  slow.clock.pass(1);
  slow.requests.ticked();
  assert.equal(slow.answers, ['closed', 'closed']);
  const full = behind();
  full.reach = 8;
  full.requests.ticked();
  assert.equal(full.answers, [], 'the first can be applied here');
  full.requests.appliedUpTo(8);
  full.requests.ticked();
  assert.equal(full.answers, ['closed', 'closed']);
  const stopped = behind();
  stopped.requests.stop({ code: 'STOPPING', message: '' });
  assert.equal(stopped.answers, ['closed', 'closed'], 'they are done');
});

test('a stop does not claim that a forwarded request was not applied', () => {
  const stage = new Stage();
  stage.requests.leaderChanged(2);
  stage.execute();
  stage.hasLink = false;
  stage.execute();
  stage.requests.stop({ code: 'NOT_LEADER', message: 'a snapshot is being installed' });
  assert.equal(stage.answers, ['DISCONNECTED', 'NOT_LEADER']);
});

test('what waits too long for a leader is rejected', () => {
  const stage = new Stage();
  stage.execute();
  stage.clock.pass(60_000);
  stage.requests.ticked();
  assert.equal(stage.answers, ['NO_LEADER']);
});

test('a follower that is behind holds only 16 MiB of replies', () => {
  const stage = behind();
  const answered = (index: number): number => {
    stage.execute();
    const ref = stage.forwarded.at(-1)!;
    stage.requests.answered(2, { type: 'executed', ref, index, term: 2, reply }, 6_000_000);
    return stage.requests.waiting;
  };
  assert.equal([10, 11, 12, 13].map(answered), [3, 4, 2, 2]);
  stage.requests.appliedUpTo(13);
  assert.equal([14, 15].map(answered), [1, 2]);
});

test.run();
