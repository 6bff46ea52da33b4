/**
 * The driver: the ordering rules between disk and network, and turns. Core and disk are puppets:
 * the one gives out what a row says, the other ends writes when told to.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RaftCore } from '../../../../../src/core/raft/core.ts';
import type { Effect } from '../../../../../src/core/raft/effects.ts';
import type { Input } from '../../../../../src/core/raft/inputs.ts';
import type { Message } from '../../../../../src/core/raft/messages.ts';
import { Driver, type DriverEvents } from '../../../../../src/core/replica/consensus/driver.ts';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A driver over puppets. */
class Stage {
  readonly clock = new FakeClock();
  readonly inputs: Input[] = [];
  readonly sent: number[] = [];
  readonly fatals: string[] = [];
  /** Ends of the writes under way, the oldest first. */
  readonly writes: (() => void)[] = [];
  /** What the next steps of the core give out; then nothing. */
  readonly script: (readonly Effect[])[] = [];
  hasLink = true;
  hasListeners = false;
  readonly core = { isCommitting: false };
  readonly driver: Driver;

  constructor() {
    const core = Object.assign(this.core, {
      term: 1,
      configuration: { voters: [1, 2, 3] },
      start: () => [],
      step: (input: Input) => {
        this.inputs.push(input);
        return this.script.shift() ?? [];
      },
    });
    const store = { append: (_batch: unknown, done: () => void) => void this.writes.push(done) };
    const events = {
      send: (message: Message) => {
        if (this.hasLink) this.sent.push(message.term);
        return this.hasLink;
      },
      ticked: () => {},
      hasListeners: () => this.hasListeners,
      fatal: (reason: string) => void this.fatals.push(reason),
    };
    this.driver = new Driver(50, {
      core: core as unknown as RaftCore,
      store: store as unknown as LogStore,
      clock: this.clock,
      events: events as unknown as DriverEvents,
    });
  }

  /** The core answers something with these effects. */
  play(...effects: Effect[]): void {
    this.script.push(effects);
    this.driver.input({ type: 'read', ref: 1 });
    this.clock.settle();
  }

  /** The oldest write ends. */
  written(): void {
    this.writes.shift()?.();
    this.clock.settle();
  }
}

const write: Effect = {
  type: 'persist',
  hardState: null,
  truncateFrom: null,
  entries: [],
  lastIndex: 4,
  lastTerm: 1,
};

/** A message that is distinguished by its term. */
function send(term: number, after: 'now' | 'persisted'): Effect {
  const message: Message = { type: 'timeoutNow', from: 1, to: 2, term };
  return { type: 'send', message, after };
}

test('trap 30: a promise leaves when every write before it is on disk, and not before', () => {
  const stage = new Stage();
  stage.play(write, send(1, 'persisted'), write, send(2, 'persisted'), send(3, 'now'));
  assert.equal(stage.sent, [3]);
  stage.written();
  assert.equal(stage.sent, [3, 1]);
  stage.play(send(4, 'persisted'));
  assert.equal(stage.sent, [3, 1], 'it waits for the second write though it wrote nothing');
  stage.written();
  assert.equal(stage.sent, [3, 1, 2, 4]);
  stage.play(send(5, 'persisted'));
  assert.equal(stage.sent, [3, 1, 2, 4, 5], 'nothing is under way');
});

test('clients are shown a term only when it is on disk', () => {
  const stage = new Stage();
  stage.play({ ...write, hardState: { term: 2, vote: 0 } }, write);
  assert.is(stage.driver.durableTerm, 1);
  stage.written();
  stage.written();
  assert.is(stage.driver.durableTerm, 2);
});

test('a disk that takes for ever does not fill the memory: the oldest promises are lost', () => {
  const stage = new Stage();
  stage.play(write);
  for (let term = 1; term <= 5000; term++) stage.play(send(term, 'persisted'));
  const { used, overflows } = stage.driver.usage;
  assert.equal([used, overflows], [4096, 904]);
  stage.written();
  assert.is(stage.sent.length, 4096);
  assert.equal([stage.sent[0], stage.sent.at(-1)], [905, 5000]);
});

test('trap 38: the core learns of each write once it has ended, in order', () => {
  const stage = new Stage();
  stage.play(write, { ...write, lastIndex: 5 });
  const heard = (): readonly number[] =>
    stage.inputs.flatMap((input) => (input.type === 'persisted' ? [input.index] : []));
  assert.equal(heard(), []);
  stage.written();
  assert.equal(heard(), [4]);
  stage.written();
  assert.equal(heard(), [4, 5]);
});

test('a turn takes messages first, then events, then all proposals as one', () => {
  const stage = new Stage();
  const message: Message = { type: 'timeoutNow', from: 2, to: 1, term: 1 };
  const proposal = { ref: 1, timeMillis: 0, data: new Uint8Array(0) };
  stage.driver.propose(proposal);
  stage.driver.input({ type: 'read', ref: 7 });
  stage.driver.propose(proposal);
  stage.driver.message(message);
  stage.clock.settle();
  assert.equal(
    stage.inputs.map(({ type }) => type),
    ['message', 'read', 'propose'],
  );
});

test('the core learns of listeners before its next message, once', () => {
  const stage = new Stage();
  stage.hasListeners = true;
  for (const term of [1, 2]) {
    stage.driver.message({ type: 'timeoutNow', from: 2, to: 1, term });
    stage.clock.settle();
  }
  assert.is(stage.inputs.map(({ type }) => type).join(), 'listeners,message,message');
});

for (const [until, release] of [
  [
    'the commit',
    (stage: Stage) => {
      stage.core.isCommitting = false;
      stage.play();
    },
  ],
  ['the next tick', (stage: Stage) => stage.clock.pass(50)],
] as const) {
  test(`proposals that wait for a commit go on together at ${until}`, () => {
    const stage = new Stage();
    const batches = () =>
      stage.inputs.flatMap((one) => (one.type === 'propose' ? one.proposals.length : []));
    stage.driver.start();
    stage.core.isCommitting = true;
    for (const waits of [false, true, true]) {
      stage.driver.holdsProposals = waits;
      stage.driver.propose({ ref: 1, timeMillis: 0, data: new Uint8Array(0) });
      stage.clock.settle();
    }
    assert.equal(batches(), [1]);
    release(stage);
    assert.equal(batches(), [1, 2]);
  });
}

test('the proposals of a crowd wait for a commit only among near voters', () => {
  for (const isNear of [false, true]) {
    const stage = new Stage();
    stage.driver.start();
    stage.core.isCommitting = true;
    stage.driver.isNear = isNear;
    stage.driver.propose({ ref: 1, timeMillis: 0, data: new Uint8Array(0) }, true);
    stage.clock.settle();
    assert.is(
      stage.inputs.some(({ type }) => type === 'propose'),
      !isNear,
    );
  }
});

test('a message without a way is told as unreachable', () => {
  const stage = new Stage();
  stage.hasLink = false;
  stage.play(send(1, 'now'));
  assert.equal(stage.inputs.at(-1), { type: 'unreachable', peer: 2 });
});

test('an invariant that breaks ends everything: no input, no message, no tick any more', () => {
  const stage = new Stage();
  stage.driver.start();
  stage.script.push([send(1, 'persisted')]);
  Object.defineProperty(stage.script, 'shift', {
    value: () => {
      throw new Error('broken');
    },
  });
  stage.driver.input({ type: 'read', ref: 1 });
  stage.clock.settle();
  assert.is(stage.fatals.length, 1);
  const before = stage.inputs.length;
  stage.driver.input({ type: 'read', ref: 2 });
  stage.clock.pass(200);
  stage.clock.settle();
  assert.is(stage.inputs.length, before);
});

test('ticks come at their pace, behind what has arrived before them', () => {
  const stage = new Stage();
  stage.driver.start();
  stage.clock.settle();
  stage.clock.pass(50);
  stage.clock.pass(50);
  assert.equal(
    stage.inputs.map(({ type }) => type),
    ['tick', 'tick'],
  );
  stage.driver.stop();
  stage.clock.pass(50);
  assert.is(stage.inputs.length, 2);
});

test.run();
