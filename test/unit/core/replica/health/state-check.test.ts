/**
 * The comparison of states: who differs from a majority at the same entry is told so, and nobody
 * else. The other members are puppets: a test says what their records say.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CoreStatus } from '../../../../../src/core/raft/core.ts';
import { StateCheck, StateHashing } from '../../../../../src/core/replica/health/state-check.ts';
import type {
  MemberRecord,
  StateHash,
} from '../../../../../src/core/transport/messages/member-record.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, configurationOf } from '../../../../support/state/fixtures.ts';
import { base, EventLog } from '../../../../support/storage/wal-fixture.ts';

const other = 'f'.repeat(32);

/** The check of member 1 of three, which leads. */
class Stage {
  readonly clock = new FakeClock();
  readonly machine = new Machine(base);
  readonly log = new EventLog();
  readonly commands: string[] = [];
  readonly found: string[] = [];
  readonly records = new Map<string, Pick<MemberRecord, 'stateHash' | 'version'>>();
  role: CoreStatus['role'] = 'leader';
  readonly check: StateCheck;

  constructor(everyMillis = 10_000) {
    const configuration = configurationOf([1, 2, 3]);
    for (const peer of ['p1', 'p2', 'p3']) this.say(peer, null);
    this.check = new StateCheck(everyMillis, {
      clock: this.clock,
      log: this.log,
      selfPeerId: 'p1',
      core: {
        status: () => ({ role: this.role, committedInTerm: true, configuration }) as CoreStatus,
      },
      machine: this.machine,
      gossip: {
        record: (peer) => (this.records.get(peer) ?? null) as MemberRecord | null,
        stateHash: (reported) => this.say('p1', reported),
      },
      execute: (command, answer) => {
        this.commands.push(decodeCommand(command).op);
        this.check.checkAsked();
        answer({ ok: true, value: { kind: 'stateChecked' } });
      },
      differs: (index, majority) => void this.found.push(`${index}: ${majority.join()}`),
    });
  }

  say(peer: string, stateHash: StateHash | null, version = '1'): void {
    this.records.set(peer, { stateHash, version });
  }

  pass(millis: number): void {
    for (let i = 0; i < millis; i += 100) {
      this.clock.pass(100);
      this.check.ticked();
    }
  }

  /** An entry asks for a check, and this member has hashed its state. @returns the hash. */
  hashed(): StateHash {
    this.check.checkAsked();
    this.pass(1000);
    return this.records.get('p1')?.stateHash as StateHash;
  }
}

test('members with one state: a majority reports it, and nobody is told anything', () => {
  const stage = new Stage();
  const own = stage.hashed();
  assert.is(own.index, stage.machine.appliedIndex);
  assert.is(stage.check.alikeAt, 0, 'alone it knows nothing');
  stage.say('p2', own);
  stage.pass(1000);
  assert.is(stage.check.alikeAt, own.index);
  stage.say('p3', { ...own, hash: other });
  stage.pass(3000);
  assert.equal(stage.found, []);
});

test('a member whose state differs from that of a majority is told so, once', () => {
  const stage = new Stage();
  const { index } = stage.hashed();
  stage.say('p2', { index, hash: other });
  stage.pass(3000);
  assert.equal(stage.found, [], 'one word against one');
  stage.say('p3', { index, hash: other });
  stage.pass(3000);
  assert.equal(stage.found, [`${index}: n2,n3`]);
  assert.is(stage.check.alikeAt, 0);
});

test('hashes of other entries, and of other versions of the program, are not compared', () => {
  const stage = new Stage();
  const { index } = stage.hashed();
  for (const peer of ['p2', 'p3']) stage.say(peer, { index: index + 1, hash: other });
  stage.pass(3000);
  for (const peer of ['p2', 'p3']) stage.say(peer, { index, hash: other }, '2');
  stage.pass(3000);
  assert.equal(stage.found, []);
});

test('what others said before this member came to the entry counts', () => {
  const stage = new Stage();
  const index = stage.machine.appliedIndex + 1;
  for (const peer of ['p2', 'p3']) stage.say(peer, { index, hash: other });
  stage.pass(2000);
  for (const peer of ['p2', 'p3']) stage.say(peer, { index: index + 9, hash: other });
  stage.pass(2000);
  stage.machine.applyNoop({ index, term: 9, timeMillis: 0 });
  stage.hashed();
  assert.equal(stage.found, [`${index}: n2,n3`]);
});

test('three that all differ: nobody can tell who is right, and status reports it', () => {
  const stage = new Stage();
  const { index } = stage.hashed();
  stage.say('p2', { index, hash: other });
  stage.say('p3', { index, hash: 'e'.repeat(32) });
  stage.pass(1000);
  assert.equal(stage.found, []);
  assert.match(stage.check.line ?? '', /different states at log entry/);
});

test('a leader asks for a check when the last one was long ago, anyone who asked for that', () => {
  const stage = new Stage(10_000);
  stage.role = 'follower';
  stage.pass(20_000);
  assert.equal(stage.commands, []);
  stage.check.checkAsked();
  stage.role = 'leader';
  stage.pass(8000);
  assert.equal(stage.commands, []);
  stage.pass(4000);
  assert.equal(stage.commands, ['checkState']);
  const never = new Stage(0);
  never.pass(100_000);
  assert.equal(never.commands, []);
});

test('a state is hashed as it was, a little at a time, while the machine goes on', () => {
  const bench = new Bench();
  for (let i = 0; i < 30_000; i++) bench.put(`key ${i}`, 'a value of some length, as values are');
  const clock = new FakeClock();
  const hashes: (string | null)[] = [];
  const begin = (): StateHashing => {
    return new StateHashing(bench.machine, clock, (hash) => void hashes.push(hash));
  };
  begin();
  const twin = begin();
  let turns = 0;
  while (hashes.length < 2) {
    clock.pass(8);
    turns += 1;
    bench.put(`key ${turns}`, 'changed');
  }
  assert.ok(turns > 4, `${turns} turns`);
  assert.is(hashes[0], hashes[1]);
  assert.ok(twin.index < bench.machine.appliedIndex);
  begin();
  while (hashes.length < 3) clock.pass(8);
  assert.is.not(hashes[2], hashes[0]);
});

test.run();
