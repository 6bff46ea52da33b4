/**
 * The gate of versions: a mixed cluster takes nothing that one of its members does not know, and a
 * newer version becomes active by an entry, once all know it. The versions are made up here.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import type { MachineVersions } from '../../../../../src/core/machine/versions.ts';
import type { CoreStatus } from '../../../../../src/core/raft/core.ts';
import { VersionGate } from '../../../../../src/core/replica/consensus/version-gate.ts';
import type { MemberRecord } from '../../../../../src/core/transport/messages/member-record.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { machineVersions } from '../../../../../src/service/state/versions.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';
import { base, EventLog } from '../../../../support/storage/wal-fixture.ts';

/** In this world `put` comes with version 2. */
const versions: MachineVersions = {
  newest: 2,
  common: 1,
  neededBy: ({ op }) => (op === 'put' ? 2 : 1),
};

const put = encodeCommand({
  op: 'put',
  tag: null,
  key: new Uint8Array([1]),
  value: new Uint8Array(),
  lease: 0,
  prevKv: false,
});
const register = encodeCommand({ op: 'registerSession' });

/** The gate of member 1; `known`: what each of them says that it knows. */
class Stage {
  readonly clock = new FakeClock();
  readonly machine = new Machine(base);
  readonly known: (number | null)[];
  readonly commands: Uint8Array[] = [];
  readonly answers: ((outcome: Outcome<Reply>) => void)[] = [];
  role: CoreStatus['role'] = 'leader';
  committedInTerm = true;
  readonly membership = { isChanging: false, hasJoins: false };
  configurationIndex = 1;
  readonly service = { delaysRaise: false };
  readonly gate: VersionGate;

  constructor(known: readonly (number | null)[], own = versions) {
    this.known = [...known];
    const configuration = configurationOf(known.map((_, at) => at + 1));
    const status = () => {
      const { role, committedInTerm, configurationIndex } = this;
      return { role, committedInTerm, configuration, configurationIndex } as CoreStatus;
    };
    const record = (peer: string): MemberRecord | null => {
      const machineVersion = this.known[Number(peer.slice(1)) - 1] ?? null;
      return machineVersion === null ? null : ({ machineVersion } as MemberRecord);
    };
    this.gate = new VersionGate(own, {
      clock: this.clock,
      log: new EventLog(),
      core: { status },
      machine: this.machine,
      gossip: { record },
      service: this.service,
      membership: this.membership,
      execute: (command, answer) => {
        this.commands.push(command);
        this.answers.push(answer);
      },
    });
  }

  /** Time passes, with its ticks. */
  pass(millis: number): void {
    for (let i = 0; i < millis; i += 50) {
      this.clock.pass(50);
      this.gate.ticked();
    }
  }

  /** What was proposed last is applied. */
  applyLast(): void {
    const index = this.machine.appliedIndex + 1;
    const meta = { index, term: this.machine.appliedTerm, timeMillis: 0 };
    const value = this.machine.apply(meta, decodeCommand(this.commands.at(-1) as Uint8Array));
    this.answers.at(-1)?.({ ok: true, value });
  }
}

test('trap 46: what an older member does not know is kept out of the log', () => {
  const stage = new Stage([2, 2, 1]);
  stage.pass(2000);
  assert.is(stage.commands.length, 0);
  const error = stage.gate.error(put);
  assert.is(error?.code, 'UPGRADE_PENDING');
  assert.match(error?.message ?? '', /version 2 waits for n3 \(has 1\)/);
  assert.is(stage.gate.error(register), null);
  assert.equal(stage.gate.status(), {
    version: 1,
    waitsFor: 'version 2 waits for n3 (has 1): upgrade or remove them',
  });
});

test('once the last member knows it, a newer version becomes active by one entry', () => {
  const stage = new Stage([2, 2, 1]);
  stage.known[2] = 2;
  stage.pass(2000);
  assert.equal(stage.commands.map(decodeCommand), [{ op: 'raiseVersion', version: 2 }]);
  assert.is(stage.gate.error(put)?.code, 'CHANGE_IN_PROGRESS', 'not before it is applied');
  stage.applyLast();
  assert.is(stage.machine.version, 2);
  assert.is(stage.gate.error(put), null);
  stage.pass(2000);
  assert.is(stage.commands.length, 1);
  assert.equal(stage.gate.status(), { version: 2, waitsFor: null });
});

test('a command is refused for good only if a member has reported a version too old for it', () => {
  const rows: [known: (number | null)[], code: string][] = [
    [[null, null, null], 'CHANGE_IN_PROGRESS'],
    [[2, 2, null], 'CHANGE_IN_PROGRESS'],
    [[2, 2, 2], 'CHANGE_IN_PROGRESS'],
    [[2, 3, 2], 'CHANGE_IN_PROGRESS'],
    [[2, null, 1], 'UPGRADE_PENDING'],
  ];
  for (const [known, code] of rows) {
    const stage = new Stage(known);
    stage.role = 'follower';
    for (const millis of [0, 60_000]) {
      stage.pass(millis);
      assert.is(stage.gate.error(put)?.code, code, `${known} after ${millis} ms`);
    }
  }
});

test('the wait counts as short unless a member stays silent', () => {
  const isShort = ({ gate }: Stage) => gate.error(put)?.retryAfterMillis !== undefined;
  const [stage, common] = [1, 2].map(
    (version) => new Stage([2, 2, null], { ...versions, common: version }),
  ) as [Stage, Stage];
  for (const each of [stage, common]) {
    each.pass(60_000);
    assert.ok(isShort(each));
    each.pass(5000);
  }
  assert.equal([isShort(stage), isShort(common)], [false, true]);
  assert.match(stage.gate.error(put)?.message ?? '', 'waits for n3 (no information)');
  stage.configurationIndex += 1;
  assert.ok(isShort(stage), 'a new member has had no time to report');
});

test('a version is near until it is active, unless a member is too old or stays silent', () => {
  const stateOf = ({ gate }: Stage) => [gate.isNear(2), gate.isActive(2)];
  assert.equal(stateOf(new Stage([2, 2, 1])), [false, false]);
  const stage = new Stage([2, 2, null]);
  assert.equal(stateOf(stage), [true, false]);
  stage.pass(5000);
  assert.equal(stateOf(stage), [false, false]);
  stage.known[2] = 2;
  stage.pass(200);
  assert.equal(stateOf(stage), [true, false]);
  stage.applyLast();
  assert.equal(stateOf(stage), [false, true]);
});

test('no version is raised before authentication is on for older data', () => {
  const stage = new Stage([2]);
  stage.service.delaysRaise = true;
  stage.gate.elected();
  stage.pass(1000);
  assert.is(stage.commands.length, 0);
  stage.service.delaysRaise = false;
  stage.pass(50);
  assert.is(stage.commands.length, 1);
});

test('a new leader activates at once what needs no report of another member', () => {
  const rows: [what: string, known: (number | null)[], common: number, raised: number[]][] = [
    ['it is alone', [null], 1, [3]],
    ['others may be older', [3, null, null], 2, [2]],
    ['that version is active', [3, null, null], 1, []],
  ];
  for (const [what, known, common, raised] of rows) {
    const stage = new Stage(known, { ...versions, newest: 3, common });
    stage.committedInTerm = false;
    stage.gate.elected();
    const expected = raised.map((version) => ({ op: 'raiseVersion', version }));
    assert.equal(stage.commands.map(decodeCommand), expected, what);
  }
});

test('if that entry is refused, a silent member does not delay the next', () => {
  const stage = new Stage([2, 2, null], { ...versions, common: 2 });
  stage.gate.elected();
  stage.answers[0]?.({ ok: false, error: { code: 'DISK_FAILED', message: '' } });
  stage.pass(300);
  stage.applyLast();
  assert.equal([stage.commands.length, stage.machine.version], [2, 2]);
});

test('a leader raises no further than it knows itself', () => {
  const stage = new Stage([2, 5, 4]);
  stage.known[0] = 4;
  stage.pass(300);
  assert.equal(stage.commands.map(decodeCommand), [{ op: 'raiseVersion', version: 2 }]);
});

test('only a leader raises it, and not while the members change', () => {
  const stage = new Stage([2, 2, 2]);
  stage.role = 'follower';
  stage.pass(1000);
  stage.role = 'leader';
  stage.committedInTerm = false;
  stage.pass(1000);
  stage.committedInTerm = true;
  stage.membership.isChanging = true;
  stage.pass(1000);
  assert.is(stage.commands.length, 0);
  stage.membership.isChanging = false;
  stage.pass(300);
  assert.is(stage.commands.length, 1);
});

test('servers that wait to join delay a version only if one of them lacks it', () => {
  const raisesBeside = (...joining: readonly number[]): Stage => {
    const stage = new Stage([2, 2, 2]);
    for (const newest of joining) assert.is(stage.gate.validateJoiningServer(newest), null);
    stage.membership.hasJoins = true;
    stage.pass(1000);
    return stage;
  };
  assert.is(raisesBeside(2, 2).commands.length, 1);
  const stage = raisesBeside(1, 2);
  assert.is(stage.commands.length, 0);
  stage.membership.hasJoins = false;
  stage.pass(300);
  assert.is(stage.commands.length, 1);
});

test('a version that no leader activates is near only for three seconds', () => {
  const stage = new Stage([2, 2, 2]);
  stage.role = 'follower';
  assert.ok(stage.gate.isNear(2));
  stage.pass(3000);
  assert.not(stage.gate.isNear(2));
});

test('an entry that was lost is proposed again', () => {
  const stage = new Stage([2, 2, 2]);
  stage.pass(300);
  const error = { code: 'LEADER_CHANGED', message: '' } as const;
  stage.answers[0]?.({ ok: false, error });
  stage.pass(300);
  assert.is(stage.commands.length, 2);
});

test('a new server that is older than what is active, or about to be, is told to upgrade', () => {
  const stage = new Stage([2, 2, 2]);
  assert.is(stage.gate.validateJoiningServer(1), null);
  stage.pass(300);
  assert.match(
    stage.gate.validateJoiningServer(1)?.message ?? '',
    /uses version 2 of the state machine, but this server has only 1: upgrade it/,
  );
  stage.applyLast();
  assert.is(stage.gate.validateJoiningServer(1)?.code, 'WRONG_CLUSTER');
  assert.is(stage.gate.validateJoiningServer(2), null);
});

test('this program needs no version that it does not know', () => {
  const { newest, neededBy } = machineVersions;
  for (const bytes of [put, register]) assert.ok(neededBy(decodeCommand(bytes)) <= newest);
  assert.is(new Machine(base).version, 1);
});

test('a permission for entities waits until no server of 0.3.0 is left', () => {
  const range = { space: 'entities', key: Uint8Array.of(97), end: null } as const;
  for (const change of [
    { kind: 'grantPermission', role: 'r', permission: { access: 'call', ...range } },
    { kind: 'revokePermission', role: 'r', range },
  ] as const) {
    assert.is(machineVersions.neededBy({ op: 'changeAuth', tag: null, change }), 4);
  }
});

test.run();
