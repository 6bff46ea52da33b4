/**
 * An outbox and an inbox with a network by hand between them, which loses, delays and repeats.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { MessageEnvelope } from '../../../../../src/service/serving/messages/envelope-codec.ts';
import { Inbox } from '../../../../../src/service/serving/messages/inbox.ts';
import { type Miss, Outbox } from '../../../../../src/service/serving/messages/outbox.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A sender whose window holds `window` empty messages, and its receiver. */
class Stage {
  readonly clock = new FakeClock();
  /** The frames that are on their way. */
  readonly wire: MessageEnvelope[] = [];
  readonly got: number[] = [];
  /** For each reported gap, how many messages had arrived. */
  readonly gapsAfter: number[] = [];
  readonly misses: Miss['reason'][] = [];
  readonly outbox: Outbox;
  readonly inbox: Inbox;
  isHeld = false;

  constructor(window = 100, bytesMax = 1e9) {
    const common = { clock: this.clock, dropped: () => {} };
    this.outbox = new Outbox({
      isHeld: () => this.isHeld,
      ...common,
      rng: new Rng(1),
      windowBytes: () => window * 1024,
      transmit: (message, places) => {
        const rest = { type: 'message', from: 'a', hops: 0, message } as const;
        this.wire.push(...places.map((place) => ({ ...rest, ...place })));
        return [];
      },
    });
    this.inbox = new Inbox({
      ...common,
      bytesMax,
      deliver: (_, { id }) => void this.got.push(id),
      lost: () => void this.gapsAfter.push(this.got.length),
      isHeld: () => false,
      ack: (_, stream, position) => this.outbox.acked('b', stream, position),
    });
  }

  send(...ids: number[]): void {
    for (const id of ids) {
      const message = {
        sender: 'a',
        kind: 'broadcast',
        id,
        topic: '',
        data: new Uint8Array(),
      } as const;
      const done = (misses: readonly Miss[]) => this.misses.push(...misses.map((m) => m.reason));
      this.outbox.send(['b'], { message, done });
    }
  }

  /** Lets the frames at these places of the wire arrive. */
  arrive(...places: number[]): void {
    for (const at of places) this.inbox.received(this.wire[at] as MessageEnvelope);
  }

  /** Lets all frames arrive, also those that they cause. */
  flow(): void {
    for (let next = this.wire.shift(); next; next = this.wire.shift()) this.inbox.received(next);
  }
}

test('messages that overtake wait, and one that comes after its gap was skipped is dropped', () => {
  const stage = new Stage();
  stage.send(0, 1, 2, 3, 4, 5);
  stage.arrive(1, 0, 0, 4, 3, 3);
  assert.equal(stage.got, [0, 1]);
  stage.clock.pass(250);
  assert.equal(stage.got, [0, 1, 3, 4]);
  stage.arrive(2, 5);
  stage.clock.pass(250);
  assert.equal([stage.got, stage.gapsAfter], [[0, 1, 3, 4, 5], [2]]);
});

test('the messages for a receiver that is held leave in order when it is not any more', () => {
  const stage = new Stage();
  stage.isHeld = true;
  stage.send(0, 1);
  assert.equal(stage.wire, []);
  stage.isHeld = false;
  stage.outbox.resume();
  stage.flow();
  assert.equal([stage.got, stage.misses], [[0, 1], []]);
});

for (const [what, count, turnMillis, pauseMillis] of [
  ['a flood pauses after slow turns, for three times as long', 9000, 100, 600],
  ['a flood pauses for two seconds at most', 9000, 5000, 2000],
  ['a flood does not pause after quick turns', 9000, 50, 0],
  ['a few messages do not pause after slow turns', 300, 100, 0],
] as const) {
  test(what, () => {
    const stage = new Stage();
    const { clock, got } = stage;
    const ids = Array.from({ length: count }, (_, id) => id);
    stage.send(...ids);
    stage.arrive(...stage.wire.keys());
    for (const _ of [1, 2]) {
      clock.block(turnMillis);
      clock.endTurn();
    }
    const flowsAfter = (millis: number) => {
      clock.pass(millis);
      do stage.flow();
      while (clock.endTurn() > 0);
    };
    if (pauseMillis > 0) {
      flowsAfter(pauseMillis - 1);
      assert.is(got.length, 200);
      flowsAfter(1);
      assert.ok(got.length > 200);
      // Shorter pauses follow.
      for (let step = 0; step < 20; step++) flowsAfter(pauseMillis);
    }
    flowsAfter(0);
    assert.equal([got, stage.misses], [ids, []]);
  });
}

test('a new stream is heard at once, and the old one no longer', () => {
  const stage = new Stage();
  stage.send(0, 1, 2);
  stage.outbox.close(() => true);
  stage.send(3, 4);
  stage.arrive(0, 3, 1, 4);
  assert.equal(stage.got, [0, 3, 4]);
});

test('a late frame of a stream that was never seen does not silence the present one', () => {
  const stage = new Stage();
  for (const id of [0, 1]) {
    stage.send(id);
    stage.outbox.close(() => true);
  }
  stage.send(2, 3);
  stage.arrive(2, 0, 1, 3);
  assert.equal(stage.got, [2, 3]);
});

test('the loss of the last message is reported, although none follows', () => {
  const stage = new Stage();
  stage.send(0, 1);
  stage.arrive(0);
  stage.wire.length = 0;
  for (let step = 0; step < 4; step++) {
    stage.clock.pass(250);
    stage.flow();
  }
  assert.equal([stage.got, stage.gapsAfter], [[0], [1]]);
  stage.clock.pass(1000);
  assert.equal(stage.wire, []);
});

test('a window whose messages were all lost opens again', () => {
  const stage = new Stage(2);
  stage.send(0, 1, 2, 3);
  assert.is(stage.wire.splice(0).length, 2);
  for (let step = 0; step < 3; step++) {
    stage.clock.pass(250);
    stage.flow();
  }
  assert.equal([stage.got, stage.inbox.bytes], [[2, 3], 0]);
});

test('a receiver that takes nothing for five seconds misses messages, until it does again', () => {
  const stage = new Stage(1);
  stage.send(0, 1);
  for (let step = 0; step < 19; step++) stage.clock.pass(250);
  assert.equal(stage.misses, []);
  stage.clock.pass(250);
  stage.send(2);
  assert.equal(stage.misses, ['stalled', 'stalled']);
  stage.flow();
  stage.send(3);
  stage.flow();
  stage.clock.pass(250);
  assert.equal([stage.got, stage.gapsAfter], [[0, 3], [1]]);
});

test('a turn of the event loop handles only a part of a flood, at both ends', () => {
  const stage = new Stage(10_000);
  stage.send(...Array.from({ length: 3000 }, (_, id) => id));
  assert.is(stage.wire.length, 1024);
  stage.clock.settle();
  stage.flow();
  assert.is(stage.got.length, 1024);
  stage.clock.settle();
  assert.is(stage.got.length, 3000);
});

test('a full inbox drops messages, and goes on behind them', () => {
  const stage = new Stage(100, 512);
  stage.send(0, 1, 2, 3, 4);
  stage.arrive(1, 2, 3);
  stage.clock.pass(250);
  stage.arrive(4);
  stage.clock.pass(250);
  assert.equal([stage.got, stage.inbox.overflows], [[1, 2, 4], 1]);
});

test.run();
