/**
 * Sessions: tables of steps, limits, and a model of clients over a bad network.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { SessionTag } from '../../../../../src/service/model/sessions/session-tag.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { table } from '../../../../../src/service/state/rows/tables.ts';
import {
  repliesBytesMax,
  sessionsMax,
  storedRepliesMax,
} from '../../../../../src/service/state/sessions/sessions.ts';
import { Bench, countRows, outcome } from '../../../../support/state/fixtures.ts';
import { put, remove, txn } from '../../../../support/state/key-ops.ts';

const tag = (session: number, sequence: number, acknowledgedBelow = 1): SessionTag => {
  return { session, sequence, acknowledgedBelow };
};

/** Steps on one session: [sequence, acknowledgedBelow, what comes of it]. */
const tables: [string, [number, number, string][]][] = [
  [
    'in order, each once',
    [
      [1, 1, 'appended 1'],
      [2, 1, 'appended 2'],
      [3, 1, 'appended 3'],
    ],
  ],
  [
    'a repeat gets the kept reply, also long after',
    [
      [1, 1, 'appended 1'],
      [1, 1, 'appended 1'],
      [2, 1, 'appended 2'],
      [3, 1, 'appended 3'],
      [1, 1, 'appended 1'],
      [2, 1, 'appended 2'],
    ],
  ],
  [
    'a gap is rejected and filled',
    [
      [2, 1, 'OUT_OF_ORDER 1'],
      [1, 1, 'appended 1'],
      [3, 1, 'OUT_OF_ORDER 2'],
      [2, 1, 'appended 2'],
      [3, 1, 'appended 3'],
    ],
  ],
  [
    'an acknowledged reply is forgotten, the next is kept',
    [
      [1, 1, 'appended 1'],
      [2, 1, 'appended 2'],
      [3, 2, 'appended 3'],
      [1, 1, 'REPLY_FORGOTTEN'],
      [2, 1, 'appended 2'],
      [4, 4, 'appended 4'],
      [3, 1, 'REPLY_FORGOTTEN'],
      [4, 4, 'appended 4'],
    ],
  ],
  [
    'an acknowledgement taken back revives nothing',
    [
      [1, 1, 'appended 1'],
      [2, 2, 'appended 2'],
      [3, 1, 'appended 3'],
      [1, 1, 'REPLY_FORGOTTEN'],
      [2, 1, 'appended 2'],
    ],
  ],
  [
    'what comes too early acknowledges nothing',
    [
      [1, 1, 'appended 1'],
      [9, 9, 'OUT_OF_ORDER 2'],
      [1, 1, 'appended 1'],
    ],
  ],
  [
    'a tag that contradicts itself is rejected',
    [
      [1, 2, 'BAD_REQUEST'],
      [0, 0, 'BAD_REQUEST'],
      [1, 0, 'appended 1'],
    ],
  ],
];

for (const [name, steps] of tables) {
  test(name, () => {
    const bench = new Bench();
    const session = bench.register();
    for (const [sequence, acknowledgedBelow, expected] of steps) {
      const reply = bench.append('log', 1, tag(session, sequence, acknowledgedBelow));
      const detail = reply.kind === 'appended' ? reply.firstSeq : expectedOf(reply);
      assert.is(`${outcome(reply)} ${detail ?? ''}`.trim(), expected);
    }
  });
}

function expectedOf(reply: ReturnType<Bench['append']>): number | undefined {
  return reply.kind === 'rejected' ? reply.error.expected : undefined;
}

test('a client that acknowledges nothing is stopped at its limit, and goes on once it does', () => {
  const bench = new Bench();
  const session = bench.register();
  for (let i = 1; i <= storedRepliesMax; i++) {
    assert.is(outcome(bench.append('log', 1, tag(session, i))), 'appended');
  }
  const next = storedRepliesMax + 1;
  const full = bench.append('log', 1, tag(session, next));
  assert.is(outcome(full), 'OVERLOADED');
  assert.ok(full.kind === 'rejected' && (full.error.retryAfterMillis ?? 0) > 0);
  assert.is(bench.machine.stream('log')?.nextSeq, next, 'the sequence was not used');
  const first = bench.append('log', 1, tag(session, 1));
  assert.is(first.kind === 'appended' && first.firstSeq, 1, 'all replies are still there');
  assert.is(outcome(bench.append('log', 1, tag(session, next, 2))), 'appended');
  assert.is(outcome(bench.append('log', 1, tag(session, next + 1, 2))), 'OVERLOADED');
  assert.is(outcome(bench.append('log', 1, tag(session, next + 1, next + 1))), 'appended');
});

test('the session unused for longest goes first, by the order of the log', () => {
  const bench = new Bench();
  const sessions = Array.from({ length: sessionsMax }, () => bench.register());
  const [first, second, third, fourth] = sessions as [number, number, number, number];
  bench.append('log', 1, tag(first, 1));
  bench.append('log', 1, tag(second, 1));
  // A repeat is use; an error of place is none.
  bench.append('log', 1, tag(third, 9));
  bench.append('log', 1, tag(first, 1));
  bench.register();
  assert.is(bench.machine.sessions.size, sessionsMax);
  assert.is(outcome(bench.append('log', 1, tag(third, 1))), 'SESSION_EXPIRED');
  bench.register();
  assert.is(outcome(bench.append('log', 1, tag(fourth, 1))), 'SESSION_EXPIRED');
  assert.is(outcome(bench.append('log', 1, tag(first, 2))), 'appended');
  assert.is(outcome(bench.append('log', 1, tag(second, 2))), 'appended');
});

test('a repeat keeps a session alive', () => {
  const bench = new Bench();
  const first = bench.register();
  bench.append('log', 1, tag(first, 1));
  const second = bench.register();
  for (let i = 2; i < sessionsMax; i++) bench.register();
  bench.append('log', 1, tag(first, 1));
  bench.register();
  assert.is(outcome(bench.append('log', 1, tag(second, 1))), 'SESSION_EXPIRED');
  assert.is(outcome(bench.append('log', 1, tag(first, 1))), 'appended');
});

test('a closed session frees space', () => {
  const bench = new Bench();
  const sessions = Array.from({ length: sessionsMax }, () => bench.register());
  bench.apply({ op: 'closeSession', session: sessions.at(-1) as number });
  bench.register();
  assert.is(outcome(bench.append('log', 1, tag(sessions[0] as number, 1))), 'appended');
});

test('trap 37: nothing but the log decides that a session ends', () => {
  const bench = new Bench();
  const session = bench.register();
  // Stamps of a deposed leader with a clock far ahead or behind move nothing.
  for (const timeMillis of [2 ** 52, 0, 1]) {
    bench.timeMillis = timeMillis;
    bench.machine.applyNoop(bench.meta());
  }
  assert.is(outcome(bench.append('log', 1, tag(session, 1))), 'appended');
});

/** What the network does with a client's next message. */
const fates = fc.array(
  fc.record({
    client: fc.nat(2),
    /** Sent how far beyond the oldest unanswered command; a window of pipelining. */
    ahead: fc.nat(4),
    fate: fc.constantFrom('answered', 'request lost', 'reply lost', 'twice', 'delayed'),
  }),
  { maxLength: 300, size: 'max' },
);

/** A client as the model sees it. */
interface Client {
  readonly session: number;
  /** The first sequence of the record, by the sequence of the command. */
  readonly answered: Map<number, number>;
  acknowledgedBelow: number;
}

/** Three clients, a network that loses and repeats, and what the machine did, in order. */
class Model {
  readonly #bench = new Bench();
  readonly clients = [0, 1, 2].map((): Client => {
    return { session: this.#bench.register(), answered: new Map(), acknowledgedBelow: 1 };
  });
  readonly delayed: SessionTag[] = [];
  /** session:sequence of every command that appended. */
  readonly done: string[] = [];

  deliver(sent: SessionTag): Reply {
    const before = this.#bench.machine.stream('log')?.nextSeq ?? 1;
    const reply = this.#bench.append('log', 1, sent);
    const after = this.#bench.machine.stream('log')?.nextSeq ?? 1;
    if (after > before) this.done.push(`${sent.session}:${sent.sequence}`);
    return reply;
  }

  send(client: Client, ahead: number, fate: string): void {
    const sequence = client.acknowledgedBelow + ahead;
    const sent = tag(client.session, sequence, client.acknowledgedBelow);
    if (fate === 'delayed') this.delayed.push(sent);
    if (fate === 'request lost' || fate === 'delayed') return;
    const reply = this.deliver(sent);
    if (fate === 'twice') this.deliver(sent);
    if (fate !== 'reply lost') hear(client, sequence, reply);
    if (this.delayed.length > 3) this.deliver(this.delayed.shift() as SessionTag);
  }

  check(): void {
    assert.is(new Set(this.done).size, this.done.length, 'nothing twice');
    for (const { session, answered } of this.clients) {
      const mine = this.done.filter((each) => each.startsWith(`${session}:`));
      const inOrder = mine.map((_, i) => `${session}:${i + 1}`);
      assert.equal(mine, inOrder, 'in order, without gaps');
      for (const [sequence, firstSeq] of answered) {
        assert.is(this.done[firstSeq - 1], `${session}:${sequence}`, 'an answer that is true');
      }
    }
  }
}

function hear(client: Client, sequence: number, reply: Reply): void {
  if (reply.kind === 'appended') {
    const known = client.answered.get(sequence);
    assert.ok(known === undefined || known === reply.firstSeq, 'a repeat: the same answer');
    client.answered.set(sequence, reply.firstSeq);
  }
  while (client.answered.has(client.acknowledgedBelow)) client.acknowledgedBelow++;
}

test('whatever the network does, every command is done once and in order', async () => {
  let commandsDone = 0;
  await fc.assert(
    fc.property(fates, (steps) => {
      const model = new Model();
      for (const { client, ahead, fate } of steps) {
        model.send(model.clients[client] as Client, ahead, fate);
      }
      for (const sent of model.delayed) model.deliver(sent);
      model.check();
      commandsDone += model.done.length;
    }),
    { numRuns: 500 },
  );
  assert.ok(commandsDone > 2000, `the model has done something: ${commandsDone}`);
});

test('a session keeps its replies through many acknowledgements', () => {
  const bench = new Bench();
  const session = bench.register();
  for (let i = 1; i <= 3000; i++) {
    const below = Math.max(1, i - (i % 100));
    bench.put('k', 'v', tag(session, i, below));
    const again = bench.put('k', 'v', tag(session, below, below));
    assert.is(again.kind === 'put' && again.revision, below + 1);
  }
});

test('large replies are bounded: for a session by waiting, for all by the least used', () => {
  const bench = new Bench();
  const value = new Uint8Array(3 * 1024 * 1024);
  const swap = (session: number, sequence: number, below: number): string => {
    const write = put('k', null, { value, prevKv: true });
    return outcome(bench.apply({ ...write, tag: tag(session, sequence, below) }));
  };
  const [idle, first] = [bench.register(), bench.register()];
  bench.put('k', 'v', tag(idle, 1));
  assert.equal(
    [1, 2, 3, 4, 5].map((sequence) => swap(first, sequence, 1)),
    ['put', 'put', 'put', 'put', 'OVERLOADED'],
  );
  assert.is(swap(first, 5, 4), 'put', 'it has the first three by now');
  const others = Array.from({ length: repliesBytesMax / value.length }, () => bench.register());
  for (const session of others) assert.is(swap(session, 1, 1), 'put');
  assert.is(swap(first, 6, 6), 'SESSION_EXPIRED');
  assert.is(outcome(bench.put('k', 'v', tag(idle, 2))), 'put', 'it kept nothing large');
  const newest = others.at(-1) as number;
  assert.is(swap(newest, 2, 2), 'put');
});

test('a long reply is a row until it is acknowledged, and no checkpoint encodes it again', () => {
  const bench = new Bench();
  const rows = () => countRows(bench.machine, table.sessionReplies);
  const value = 'v'.repeat(5000);
  const session = bench.register();
  const swap = (sequence: number, below: number) => {
    return { ...put('k', value, { prevKv: true }), tag: tag(session, sequence, below) };
  };
  bench.put('k', value);
  const replies = [1, 2, 3].map((sequence) => bench.apply(swap(sequence, 1)));
  assert.equal([rows(), bench.apply(swap(2, 1))], [3, replies[1]]);
  bench.apply(swap(4, 3));
  assert.is(rows(), 2);
  const frozen = bench.machine.freeze();
  const restoring = new MachineRestoring(frozen);
  for (const row of { [Symbol.iterator]: () => frozen.rows }) {
    assert.is.not(row.kind, 'reply');
    restoring.take(row);
  }
  const meta = bench.meta();
  assert.equal(restoring.finish().apply(meta, swap(3, 3)), replies[2]);
  bench.machine.apply(meta, { op: 'closeSession', session });
  assert.is(rows(), 0);
});

test('a stored error does not repeat a long name of its command', () => {
  const bench = new Bench();
  const deletion = { op: 'deleteStream', stream: 's'.repeat(100_000), existedAt: 1 } as const;
  const reply = bench.apply({ ...deletion, tag: tag(bench.register(), 1) });
  assert.is(reply.kind === 'rejected' && reply.error.message.length, 512);
});

test('short replies count too, so that all sessions together cannot keep millions', () => {
  const bench = new Bench();
  const revoke = { op: 'revokeLease', lease: 1 } as const;
  for (let count = 0; count < 80; count++) {
    const session = bench.register();
    for (let sequence = 1; sequence <= 4096; sequence++) {
      bench.apply({ ...revoke, tag: tag(session, sequence, 1) });
    }
  }
  assert.ok(bench.machine.sessions.size < 70, `${bench.machine.sessions.size} sessions`);
});

test('the results of a transaction count as stored bytes, also if they contain no keys', () => {
  const bench = new Bench();
  const session = bench.register();
  const op = txn([], Array(16_000).fill(remove('a')));
  const outcomes = [1, 2, 3, 4, 5, 6, 7].map((sequence) => {
    return outcome(bench.apply({ ...op, tag: tag(session, sequence) }));
  });
  assert.is(outcomes.join(' '), 'txn txn txn txn txn txn OVERLOADED');
});

test.run();
