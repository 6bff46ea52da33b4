/**
 * The rule by which two live processes of one data directory are told from a restart, with
 * connections that only write down what they are told.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  CopyDetector,
  type RunConnection,
} from '../../../../../../src/core/transport/libp2p/connections/copy-detector.ts';
import type { Handshake } from '../../../../../../src/core/transport/messages/handshake.ts';

const common: Omit<Handshake, 'life' | 'addresses'> = {
  clusterName: 'test',
  clusterId: 'ab'.repeat(32),
  memberId: 3,
  incarnation: '0123456789abcdef',
  name: 'c',
  version: '0.1.0',
  protocol: 1,
};

/** A connection of a life. */
class Connection implements RunConnection {
  remoteHandshake: Handshake;
  readonly origin: { readonly remoteAddress: string };
  /** Questions that it was asked. */
  readonly questions: number[] = [];
  isAlive = true;
  /** What else befell it. */
  readonly reported: string[] = [];

  constructor(run: string | null, changes: Partial<Handshake> = {}) {
    const host = `10.0.0.${run ?? 9}`;
    this.origin = { remoteAddress: `${host}:40000` };
    this.remoteHandshake = { ...common, addresses: [`${host}:5555`], ...lived(run), ...changes };
  }

  ask(question: number): void {
    this.questions.push(question);
  }
  admit(): void {
    this.reported.push('let in');
  }
  rejectAsCopy(reason: string): void {
    this.reported.push(`rejected: ${reason}`);
  }
  warnOfCopy(reason: string): void {
    this.reported.push(`warned: ${reason}`);
  }

  /** From now on it says that someone has listened to it. */
  becomesHeard(): this {
    const { run } = this.remoteHandshake;
    if (run !== undefined)
      this.remoteHandshake = { ...this.remoteHandshake, run: { ...run, wasLinked: true } };
    return this;
  }
}

function lived(run: string | null): Partial<Handshake> {
  return run === null ? {} : { run: { id: run.padStart(16, '0'), wasLinked: false } };
}

/** A detector whose new connections answer at once, unless their process has ended. */
class Answered extends CopyDetector {
  override arrived(connection: Connection): boolean {
    const isAdmitted = super.arrived(connection);
    const question = connection.questions.at(-1);
    if (question !== undefined && connection.isAlive) this.answered(connection, question);
    return isAdmitted;
  }
}

/** A watch, and what it reports to its owner. */
function watched(): { watch: CopyDetector; reported: string[] } {
  const reported: string[] = [];
  const watch = new Answered({
    asked: () => reported.push('asked'),
    proved: (reason) => reported.push(reason),
  });
  return { watch, reported };
}

const twice =
  'a copy of the data directory of member 3 (c) is in use, at 10.0.0.1:5555 and at ' +
  '10.0.0.2:5555; stop one of them';

test('the first life is let in, and so is every connection of it', () => {
  const { watch, reported } = watched();
  const [first, second] = [new Connection('1'), new Connection('1')];
  assert.ok(watch.arrived(first));
  assert.ok(watch.arrived(second), 'both sides dialled: the tie is broken elsewhere');
  assert.equal([first.questions, second.questions, reported], [[], [], []]);
});

test('another run waits, unjudged, while the one before is asked', () => {
  const { watch, reported } = watched();
  const [old, spare, joiningServer] = [
    new Connection('1'),
    new Connection('1'),
    new Connection('2'),
  ];
  watch.arrived(old);
  watch.arrived(spare);
  assert.not.ok(watch.arrived(joiningServer));
  assert.equal([old.questions, spare.questions], [[1], [1]]);
  watch.tick(60_000);
  assert.equal(
    joiningServer.reported,
    [],
    'a second handshake proves nothing, however long it lasts',
  );
  assert.equal(old.reported, []);
  assert.equal(reported, ['asked']);
});

test('a restart: when the last connection of the life before ends, the newcomer is let in', () => {
  const { watch, reported } = watched();
  const [old, spare, joiningServer] = [
    new Connection('1'),
    new Connection('1'),
    new Connection('2'),
  ];
  watch.arrived(old);
  watch.arrived(spare);
  watch.arrived(joiningServer);
  watch.ended(old);
  assert.equal(joiningServer.reported, []);
  watch.ended(spare);
  assert.equal(joiningServer.reported, ['let in']);
  assert.ok(watch.arrived(new Connection('2')), 'and it is the life that counts');
  assert.equal(reported, ['asked']);
  assert.not.ok(watch.isRejecting);
});

test('a restart whose predecessor was seen to end is not asked about at all', () => {
  const { watch, reported } = watched();
  const old = new Connection('1');
  watch.arrived(old);
  watch.ended(old);
  assert.ok(watch.arrived(new Connection('2')));
  assert.equal(reported, []);
});

test('an answer proves two runs; the later one, to whom nobody listened, is rejected alone', () => {
  const { watch, reported } = watched();
  const [old, joiningServer] = [new Connection('1').becomesHeard(), new Connection('2')];
  watch.arrived(old);
  watch.arrived(joiningServer);
  watch.answered(old, 1);
  assert.equal(joiningServer.reported, [`rejected: ${twice}`]);
  assert.equal(old.reported, [`warned: ${twice}`]);
  assert.equal(reported, ['asked', twice]);
  watch.ended(joiningServer);
  assert.ok(watch.arrived(new Connection('1')), 'the one that was there goes on');
});

test('a delayed handshake of a process that has ended proves nothing', () => {
  const { watch, reported } = watched();
  const [running, delayed] = [new Connection('1'), new Connection('2').becomesHeard()];
  delayed.isAlive = false;
  watch.arrived(running);
  watch.arrived(delayed);
  watch.answered(running, 1);
  assert.equal([running.reported, delayed.reported, reported], [[], [], ['asked']]);
  watch.answered(delayed, 1);
  assert.equal(reported, ['asked', twice], 'its answer does, in whatever order they come');
});

test('of two to whom someone listened neither is heard', () => {
  const { watch, reported } = watched();
  const [old, spare, joiningServer] = [
    new Connection('1'),
    new Connection('1'),
    new Connection('2'),
  ];
  watch.arrived(old);
  watch.arrived(spare);
  watch.arrived(joiningServer);
  // While it waits it hears someone else accept it, and sends its handshake again.
  joiningServer.becomesHeard();
  watch.answered(spare, 1);
  for (const one of [old, spare, joiningServer]) assert.equal(one.reported, [`rejected: ${twice}`]);
  assert.equal(reported, ['asked', twice]);
  for (const one of [old, spare, joiningServer]) watch.ended(one);
  for (const run of ['1', '2']) {
    const again = new Connection(run);
    assert.not.ok(watch.arrived(again));
    assert.equal(again.reported, [`rejected: ${twice}`]);
  }
  assert.ok(watch.arrived(new Connection('3')), 'whoever mended it starts one of them again');
});

test('what was rejected is rejected for ten seconds, and remembered for as long', () => {
  const { watch } = watched();
  const [old, joiningServer] = [new Connection('1'), new Connection('2')];
  watch.arrived(old);
  watch.arrived(joiningServer);
  watch.answered(old, 1);
  watch.ended(joiningServer);
  watch.ended(old);
  watch.tick(9_999);
  assert.ok(watch.isRejecting);
  assert.not.ok(watch.arrived(new Connection('2')));
  watch.tick(1);
  assert.not.ok(watch.isRejecting);
  assert.ok(watch.arrived(new Connection('2')));
});

test('an answer to a question from before the handshake proves nothing', () => {
  const { watch, reported } = watched();
  const [old, second, third] = [new Connection('1'), new Connection('2'), new Connection('3')];
  watch.arrived(old);
  watch.arrived(second);
  watch.ended(second);
  watch.arrived(third);
  assert.equal(old.questions, [1, 2]);
  watch.answered(old, 1);
  assert.equal(third.reported, []);
  assert.equal(reported, ['asked', 'asked']);
  watch.answered(old, 2);
  assert.is(third.reported.length, 1);
});

test('an answer from a connection that has ended, or was never asked, proves nothing', () => {
  const { watch } = watched();
  const [old, joiningServer, unknownPeer] = [
    new Connection('1'),
    new Connection('2'),
    new Connection('3'),
  ];
  watch.arrived(old);
  watch.arrived(joiningServer);
  watch.answered(unknownPeer, 1);
  watch.answered(joiningServer, 1);
  watch.ended(old);
  watch.answered(old, 1);
  assert.equal(joiningServer.reported, ['let in']);
});

test('a connection of the previous run that came later is asked too', () => {
  const { watch } = watched();
  const [old, joiningServer, spare] = [
    new Connection('1'),
    new Connection('2'),
    new Connection('1'),
  ];
  watch.arrived(old);
  watch.arrived(joiningServer);
  assert.ok(watch.arrived(spare));
  watch.ended(old);
  assert.equal([joiningServer.reported, spare.questions], [[], [2]]);
  watch.answered(spare, 2);
  assert.equal(joiningServer.reported, [], 'its own answer is older than that connection');
  watch.answered(joiningServer, 2);
  assert.is(joiningServer.reported.length, 1);
});

test('of three lives the waiting ones come in one at a time', () => {
  const { watch } = watched();
  const [old, second, third] = [new Connection('1'), new Connection('2'), new Connection('3')];
  watch.arrived(old);
  watch.arrived(second);
  watch.arrived(third);
  watch.ended(old);
  assert.equal([second.reported, third.reported], [['let in'], []]);
  assert.equal(second.questions, [1, 3]);
  watch.answered(second, 3);
  watch.answered(third, 3);
  assert.is(third.reported.length, 1);
});

test('three lives that all live: no other comes in by the error of one', () => {
  const { watch } = watched();
  const old = new Connection('1');
  const second = new Connection('2').becomesHeard();
  const third = new Connection('3');
  watch.arrived(old);
  watch.arrived(second);
  watch.arrived(third);
  watch.answered(old, 2);
  for (const one of [old, second, third]) assert.match(one.reported.join(), /^rejected/);
});

test('it is told once, however often the copy comes back within its time', () => {
  const { watch, reported } = watched();
  const old = new Connection('1');
  watch.arrived(old);
  for (const run of ['2', '3', '4']) {
    const joiningServer = new Connection(run);
    watch.arrived(joiningServer);
    watch.answered(old, old.questions.at(-1) ?? 0);
    assert.is(joiningServer.reported.length, 1);
    watch.ended(joiningServer);
    watch.tick(5_000);
  }
  assert.is(reported.filter((line) => line !== 'asked').length, 1);
  assert.is(old.reported.length, 1);
});

test('who does not tell its life, or has another incarnation, is checked as before', () => {
  const { watch, reported } = watched();
  watch.arrived(new Connection('1'));
  assert.ok(watch.arrived(new Connection(null)));
  assert.ok(watch.arrived(new Connection('2', { incarnation: 'f'.repeat(16) })));
  const { watch: other, reported: reportedThere } = watched();
  other.arrived(new Connection(null));
  assert.ok(other.arrived(new Connection('2')));
  assert.equal([reported, reportedThere], [[], []]);
});

test('the reason names who, and where both are', () => {
  const rows: [Partial<Handshake>, string][] = [
    [
      { memberId: null },
      'the data directory of c is in use, at 10.0.0.1:5555 and at 10.0.0.2:5555;',
    ],
    [{ addresses: [] }, 'member 3 (c) is in use, at 10.0.0.1:5555 and at 10.0.0.2:40000;'],
    [{ addresses: ['172.17.0.1:1', '10.0.0.2:7'] }, 'at 10.0.0.1:5555 and at 10.0.0.2:7;'],
    [{ addresses: ['10.0.0.22:7'] }, 'at 10.0.0.1:5555 and at 10.0.0.2:40000;'],
  ];
  for (const [changes, expected] of rows) {
    const { watch, reported } = watched();
    const old = new Connection('1');
    watch.arrived(old);
    watch.arrived(new Connection('2', changes));
    watch.answered(old, 1);
    assert.ok(reported[1]?.includes(expected), reported[1]);
  }
});

test.run();
