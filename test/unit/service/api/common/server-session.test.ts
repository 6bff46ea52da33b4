/**
 * The session of a server, against the real machine and a replica that does all that a real one may
 * do: it loses commands and replies, applies commands long after it has reported an error, rejects
 * them, and changes their order.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode, ErrorInfo } from '../../../../../src/core/base/errors.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import { ServerSession } from '../../../../../src/service/api/common/server-session.ts';
import type { CommandOutcome, Outcome } from '../../../../../src/service/serving/api.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { sample } from '../../../../soak.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { bootstrapMembers } from '../../../core/raft/checker.ts';

/** What the replica may do with a command, besides applying and answering it. */
const faults = {
  failover: ['lost', 'reply lost', 'late', 'overtaken', 'OVERLOADED', 'NOT_LEADER'],
  worst: ['lost', 'reply lost', 'late', 'overtaken', 'STATE_FULL', 'NO_LEADER', 'session closed'],
} as const;
type Fault = (typeof faults)[keyof typeof faults][number];

class World {
  readonly clock = new FakeClock();
  readonly memory = new ClientMemory(this.clock);
  readonly session = new ServerSession(
    { execute: (...call) => this.#execute(...call) },
    this.clock,
    { memory: this.memory },
  );
  /** The outcome of each write, by its number. */
  readonly outcomes: (Outcome<Reply> | undefined)[] = [];
  /** The numbers of the applied writes, in the order of the stream. */
  readonly applied: number[] = [];
  readonly #machine = new Machine({
    index: 1,
    term: 0,
    configuration: bootstrapMembers(1),
    configurationIndex: 1,
  });
  readonly #draw: () => Fault | null;
  readonly #rng: Rng;
  #sessionId = 0;
  mostUnderWay = 0;
  /** While it is true, the replica rejects each command within the call, as a full leader does. */
  isFull = false;
  /** While it is set, the gate of versions rejects each append with it. */
  gated: ErrorInfo | null = null;
  /** What the replica was given, and a copy. A log keeps these bytes. */
  readonly #commands: (readonly [Uint8Array, Buffer])[] = [];
  readonly #underWay: (() => void)[] = [];

  constructor(seed: number, possible: readonly Fault[], perThousand: number) {
    const rng = new Rng(seed);
    this.#rng = rng;
    this.#draw = () =>
      rng.below(1000) < perThousand ? (possible[rng.below(possible.length)] ?? null) : null;
  }

  write(bytes = 8): void {
    const number = this.outcomes.push(undefined) - 1;
    const record = Buffer.alloc(bytes);
    record.writeUInt32BE(number);
    this.session.execute({ op: 'append', stream: 's', records: [record] }, (outcome) => {
      assert.is(this.outcomes[number], undefined, `write ${number} is answered once`);
      this.outcomes[number] = outcome;
    });
  }

  /** The replica handles what it has got. */
  step(millis: number): void {
    this.mostUnderWay = Math.max(this.mostUnderWay, this.#underWay.length);
    for (const handle of this.#underWay.splice(0)) handle();
    this.clock.pass(millis);
  }

  run(writes: number): void {
    while (this.outcomes.length < writes) {
      for (let count = this.#rng.below(6); count > 0; count--) this.write();
      this.step(this.#rng.below(4));
    }
    for (let step = 0; step < 2000; step++) this.step(10);
  }

  /** Checks what holds whatever happens. */
  check(about: string): void {
    assert.is(new Set(this.applied).size, this.applied.length, `${about}: applied twice`);
    for (const [bytes, copy] of this.#commands) assert.ok(copy.equals(bytes), `${about}: changed`);
    let lastSeq = 0;
    for (const [number, outcome] of this.outcomes.entries()) {
      const seq = this.applied.indexOf(number) + 1;
      const what = `${about}, write ${number}`;
      assert.ok(outcome !== undefined, `${what} has no answer`);
      if (outcome.ok) {
        assert.is(outcome.value.kind === 'appended' && outcome.value.firstSeq, seq, what);
        assert.ok(seq > lastSeq, `${what} is out of order`);
        lastSeq = seq;
      } else if (outcome.error.code !== 'TIMEOUT') assert.is(seq, 0, `${what} failed, but exists`);
    }
  }

  #execute(bytes: Uint8Array, answer: (outcome: CommandOutcome) => void): void {
    if (this.gated !== null && decodeCommand(bytes).op === 'append') {
      return answer({ ok: false, error: this.gated });
    }
    const fail = (code: ErrorCode): void => answer({ ok: false, error: { code, message: code } });
    const apply = (): void => {
      const value = this.#apply(bytes);
      answer({ ok: true, value, entry: value });
    };
    this.#commands.push([bytes, Buffer.from(bytes)]);
    if (this.isFull) return fail('DISK_FAILED');
    const fault = this.#draw();
    // Errors may come within the call.
    if (fault === 'STATE_FULL' && this.#rng.below(2) === 0) return fail(fault);
    this.#underWay.push(() => {
      if (fault === 'session closed') this.#close();
      if (fault === null || fault === 'session closed') apply();
      else if (fault === 'overtaken') this.clock.after(this.#rng.below(5), apply);
      else if (fault === 'lost') fail('LEADER_CHANGED');
      else if (fault === 'reply lost' || fault === 'late') {
        if (fault === 'late') this.clock.after(this.#rng.below(30), () => this.#apply(bytes));
        else this.#apply(bytes);
        fail('DISCONNECTED');
      } else fail(fault);
    });
  }

  #apply(bytes: Uint8Array): Reply {
    const command = decodeCommand(bytes);
    const reply = this.#machine.apply(this.#meta(), command);
    if (reply.kind === 'session') this.#sessionId = reply.session;
    if (
      command.op === 'append' &&
      (this.#machine.stream('s')?.nextSeq ?? 1) > this.applied.length + 1
    ) {
      this.applied.push(Buffer.from(command.records[0] as Uint8Array).readUInt32BE());
    }
    return reply;
  }

  #close(): void {
    this.#machine.apply(this.#meta(), { op: 'closeSession', session: this.#sessionId });
  }

  #meta() {
    return { index: this.#machine.appliedIndex + 1, term: 1, timeMillis: 0 };
  }
}

const codesOf = ({ outcomes }: World): readonly string[] =>
  outcomes.map((outcome) => (outcome?.ok === false ? outcome.error.code : outcome ? 'ok' : 'open'));

test('failovers cause no error, and each write is applied once and in order', () => {
  for (let seed = 1; seed <= sample(40, 1000); seed++) {
    const world = new World(seed, faults.failover, 20);
    world.run(200);
    world.check(`seed ${seed}`);
    assert.equal([...new Set(codesOf(world))], ['ok'], `seed ${seed}`);
  }
});

test('a write that may have been applied fails only with TIMEOUT', () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= sample(100, 3000); seed++) {
    const world = new World(seed, faults.worst, [30, 100, 300][seed % 3] as number);
    world.run(150);
    world.check(`seed ${seed}`);
    for (const code of codesOf(world)) seen.add(code);
  }
  for (const code of ['ok', 'TIMEOUT', 'STATE_FULL', 'NO_LEADER']) assert.ok(seen.has(code), code);
});

test('a rejected write does not fail the writes around it', () => {
  const world = new World(1, ['STATE_FULL'], 100);
  world.run(500);
  world.check('rejections');
  assert.equal([...new Set(codesOf(world))].sort(), ['STATE_FULL', 'ok']);
});

test('thousands of writes that are rejected within the call do not hold up the next one', () => {
  const world = new World(1, [], 0);
  world.write();
  for (let step = 0; step < 2; step++) world.step(1);
  world.isFull = true;
  for (let count = 0; count < 3000; count++) world.write();
  for (let step = 0; step < 5; step++) world.step(1);
  world.isFull = false;
  world.write();
  world.step(1);
  assert.equal(codesOf(world), ['ok', ...Array(3000).fill('DISK_FAILED'), 'ok']);
});

test('writes are given up after seven seconds', () => {
  const world = new World(1, ['lost'], 1000);
  world.write();
  for (let millis = 0; millis < 6900; millis += 10) world.step(10);
  assert.equal(codesOf(world), ['open']);
  for (let millis = 0; millis < 200; millis += 10) world.step(10);
  assert.equal(codesOf(world), ['NO_LEADER'], 'without a session, it was never sent');
});

test('more writes than the machine stores replies for wait, and all count as memory', () => {
  const many = new World(1, [], 0);
  for (let count = 0; count < 6000; count++) many.write();
  many.run(0);
  assert.equal([[...new Set(codesOf(many))], many.mostUnderWay], [['ok'], 2048]);
  const large = new World(1, [], 0);
  for (let count = 0; count < 3; count++) large.write(1e6);
  assert.ok(large.memory.usage().used > 3e6);
  large.run(0);
  assert.equal([codesOf(large), large.memory.usage().used], [['ok', 'ok', 'ok'], 0]);
});

test('a stop answers all writes', () => {
  const world = new World(1, [], 0);
  world.write();
  world.step(1);
  world.session.stop();
  world.write();
  world.run(0);
  assert.equal(codesOf(world), ['TIMEOUT', 'STOPPING']);
});

test('writes wait for a version of the state machine, unless that may take long', () => {
  const rows: readonly (readonly [ErrorInfo, unknown])[] = [
    [{ code: 'CHANGE_IN_PROGRESS', message: '', retryAfterMillis: 200 }, 'done'],
    [{ code: 'CHANGE_IN_PROGRESS', message: '' }, 'CHANGE_IN_PROGRESS'],
    [{ code: 'UPGRADE_PENDING', message: '' }, 'UPGRADE_PENDING'],
  ];
  for (const [error, end] of rows) {
    const world = new World(1, [], 0);
    world.gated = error;
    for (let count = 0; count < 3; count++) world.write();
    for (let step = 0; step < 100; step++) world.step(10);
    world.gated = null;
    world.run(3);
    world.check(error.code);
    const ends = world.outcomes.map((outcome) => (outcome?.ok ? 'done' : outcome?.error.code));
    assert.equal(ends, [end, end, end]);
  }
});

test.run();
