/**
 * The guarantees of queues and idempotency keys in the machine, each in a few commands. The
 * simulator checks the same under faults (test/sim/workloads/queue-work.ts).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Command, Reply } from '../../../../../src/service/state/commands/commands.ts';
import type { Consume } from '../../../../../src/service/state/commands/group-commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { base, outcome, text } from '../../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

const names = { stream: 'jobs', group: 'workers' };
const job = { op: 'append', stream: 'jobs', records: [text('job')] } as const;

/** The leases of two consumers. The first one expires sooner. */
const [first, second] = [101, 102];

/** A machine with a queue and two consumers. */
class Queue {
  #machine = new Machine(base);

  constructor(jobs: number) {
    this.apply({ op: 'grantLease', tag: null, lease: first, ttlMillis: 1000 });
    this.apply({ op: 'grantLease', tag: null, lease: second, ttlMillis: 60_000 });
    for (let i = 0; i < jobs; i++) this.apply({ ...job, tag: null });
  }

  apply(command: Command): Reply {
    const index = this.#machine.appliedIndex + 1;
    return this.#machine.apply({ index, term: 1, timeMillis: 0 }, command);
  }

  /** @returns the delivered records, or the code of the error. */
  consume(lease: number, given: Partial<Consume> = {}): readonly number[] | string {
    const results = { acknowledged: [], returned: [], retries: [] };
    const asked = { ...names, ...results, lease, createAt: 1, trims: false, limit: 10 };
    const reply = this.apply({ op: 'consume', tag: null, ...asked, ...given });
    return reply.kind === 'delivered' ? reply.seqs : outcome(reply);
  }

  /** Acknowledges a record in a transaction. */
  commit(lease: number, seq: number): string {
    const success = [{ op: 'acknowledge', ...names, lease, seq }] as const;
    return outcome(this.apply({ op: 'txn', tag: null, compares: [], success, failure: [] }));
  }

  appendOnce(): Reply {
    return this.apply({ op: 'writeOnce', tag: null, key: text('k'), ttlMillis: 500, write: job });
  }

  /** Writes time checkpoints. */
  pass(...times: readonly number[]): void {
    for (const leaseMillis of times) this.apply(timeCheckpoint(leaseMillis));
  }

  /** Replaces the machine by one from its snapshot. */
  restart(): void {
    const frozen = this.#machine.freeze();
    const restoring = new MachineRestoring(frozen);
    for (let row = frozen.rows.next(); row.done !== true; row = frozen.rows.next()) {
      restoring.take(row.value);
    }
    this.#machine = restoring.finish();
  }
}

test('a record that one consumer holds goes to no other', () => {
  const queue = new Queue(2);
  assert.equal(queue.consume(first, { limit: 1 }), [1]);
  assert.equal(queue.consume(second), [2]);
});

test('only the holder of a record can acknowledge it', () => {
  const queue = new Queue(1);
  queue.consume(first);
  assert.is(queue.consume(second, { acknowledged: [1] }), 'FENCED');
  assert.is(queue.commit(second, 1), 'FENCED');
});

test('the end of a lease releases its records, but not the acknowledged ones', () => {
  const queue = new Queue(3);
  assert.equal(queue.consume(first), [1, 2, 3]);
  assert.equal(queue.consume(first, { acknowledged: [1] }), []);
  assert.is(queue.commit(first, 2), 'txn');
  queue.pass(0, 1001);
  assert.equal([queue.consume(second), queue.consume(second)], [[3], []]);
});

test('a snapshot keeps who holds a record', () => {
  const queue = new Queue(2);
  queue.consume(first);
  queue.consume(first, { acknowledged: [1] });
  queue.restart();
  assert.equal(queue.consume(second), []);
  queue.pass(0, 1001);
  assert.equal(queue.consume(second), [2]);
});

test('a delayed record waits for its whole time, also across a snapshot', () => {
  const queue = new Queue(0);
  queue.apply({ ...job, tag: null, delayMillis: 500 });
  queue.restart();
  queue.pass(100, 600);
  assert.equal(queue.consume(second), []);
  queue.pass(601);
  assert.equal(queue.consume(second), [1]);
});

test('during an outage delays pass, and consumers keep their records', () => {
  const queue = new Queue(1);
  queue.consume(first);
  queue.apply({ ...job, tag: null, delayMillis: 5000 });
  queue.pass(0);
  queue.apply({ ...timeCheckpoint(0), uptimeMillis: 5001 });
  assert.equal([queue.consume(second), queue.consume(second)], [[2], []]);
});

test('a retry waits for its delay', () => {
  const queue = new Queue(1);
  queue.consume(second);
  assert.equal(queue.consume(second, { retries: [{ seq: 1, delayMillis: 500 }] }), []);
  queue.pass(0, 501);
  assert.equal(queue.consume(second), [1]);
});

test('the repeat of an idempotency key gets the first reply until the key expires', () => {
  const queue = new Queue(0);
  const reply = queue.appendOnce();
  queue.pass(100, 600);
  assert.equal(queue.appendOnce(), reply);
  assert.equal(queue.consume(second), [1]);
  queue.pass(601);
  queue.appendOnce();
  assert.equal(queue.consume(second), [2]);
});

test('a snapshot keeps idempotency keys', () => {
  const queue = new Queue(0);
  const reply = queue.appendOnce();
  queue.restart();
  assert.equal(queue.appendOnce(), reply);
});

test('a paused group delivers nothing but takes results, also after a restart', () => {
  const queue = new Queue(4);
  const change = (op: 'pauseGroup' | 'resumeGroup') => queue.apply({ op, tag: null, ...names });
  assert.is(outcome(change('pauseGroup')), 'NOT_FOUND');
  assert.equal(queue.consume(first, { limit: 3 }), [1, 2, 3]);
  assert.is(change('pauseGroup').kind, 'groupChanged');
  assert.equal(queue.consume(second), []);
  queue.restart();
  assert.equal(queue.consume(first, { acknowledged: [1], returned: [2] }), []);
  queue.commit(first, 3);
  assert.equal(queue.consume(second, { group: 'others' }), [1, 2, 3, 4]);
  change('resumeGroup');
  queue.restart();
  assert.equal(queue.consume(second), [2, 4]);
  queue.apply({ op: 'revokeLease', tag: null, lease: first });
  assert.equal(queue.consume(second), [], 'the acknowledgements have counted');
});

test.run();
