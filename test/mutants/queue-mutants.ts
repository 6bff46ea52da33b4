/**
 * Mutants of queues and idempotency keys: a record is delivered at least once, to one consumer at a
 * time, and never after its acknowledgement; a write with an idempotency key is done once.
 */

import type { Mutant } from './mutant.js';

const machineTest = 'machine/queue-guarantees.test.ts';
const clientTest = 'client/groups.test.ts';

/** Rules of queues and idempotency keys, each broken. */
export const queueMutants: readonly Mutant[] = [
  {
    name: 'job-held-by-two',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: '    group.held.set(record.seq, record);\n',
    to: '    group.held.set(record.seq, record);\n    group.ready.add(record.seq, record.deliveries);\n',
    killer: { file: machineTest, test: 'a record that one consumer holds goes to no other' },
    why: 'two consumers process one record at the same time',
  },
  {
    name: 'job-acknowledged-by-anyone',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: 'held.get(op.seq)?.lease === op.lease',
    to: 'held.get(op.seq) !== undefined',
    killer: { file: machineTest, test: 'only the holder of a record can acknowledge it' },
    why: 'a consumer that has lost a record commits its actions beside the new holder',
  },
  {
    name: 'job-released-by-its-ack',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: 'of acknowledged) this.#unhold(group, seq);',
    to: 'of acknowledged) group.ready.add(seq, this.#unhold(group, seq));',
    killer: { file: machineTest, test: 'the end of a lease releases its records' },
    why: 'an acknowledged record is delivered again',
  },
  {
    name: 'job-kept-by-a-transaction',
    traps: [],
    file: 'src/machine/keys/key-transaction.ts',
    from: 'this.#parts.groups.acknowledge(step, step.seq);',
    to: '',
    killer: { file: machineTest, test: 'the end of a lease releases its records' },
    why: 'the actions of an acknowledgement are done again when the lease ends',
  },
  {
    name: 'job-kept-by-an-ended-lease',
    traps: [],
    file: 'src/machine/leases/leases.ts',
    from: '    groups.release(id);\n',
    to: '',
    killer: { file: machineTest, test: 'the end of a lease releases its records' },
    why: 'the records of a dead consumer are never delivered again',
  },
  {
    name: 'job-missing-in-the-snapshot',
    traps: [],
    file: 'src/machine/groups/group.ts',
    from: 'of held.values()) yield',
    to: 'of [...held.values()].slice(1)) yield',
    killer: { file: machineTest, test: 'a snapshot keeps who holds a record' },
    why: 'after a restart, an open record counts as acknowledged',
  },
  {
    name: 'job-delay-ignored',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: 'if (isDelayed(seq))',
    to: 'if (isDelayed(seq) && seq < 0)',
    killer: { file: machineTest, test: 'a delayed record waits for its whole time' },
    why: 'a record is delivered before its time',
  },
  {
    name: 'job-delay-missing-in-the-snapshot',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: '    this.deadlines.restored();\n',
    to: '',
    killer: { file: machineTest, test: 'a delayed record waits for its whole time' },
    why: 'after a restart, a delayed record comes early or never',
  },
  {
    name: 'job-retried-at-once',
    traps: [],
    file: 'src/machine/groups/groups.ts',
    from: '(ttlMillis > 0 ? group.delayed : group.ready)',
    to: 'group.ready',
    killer: { file: machineTest, test: 'a retry waits for its delay' },
    why: 'a failing record uses up its deliveries at once',
  },
  {
    name: 'job-not-told-of-its-loss',
    traps: [],
    file: 'src/client/calls/consumer.ts',
    from: 'for (const delivery of this.#running) delivery.lose(lost);',
    to: '',
    killer: {
      file: clientTest,
      test: 'a record of a consumer that is cut off goes to another one',
    },
    why: 'a handler continues while another consumer has its record',
  },
  {
    name: 'job-acknowledged-after-a-throw',
    traps: [],
    file: 'src/client/calls/consumer.ts',
    from: 'await delivery.finish(failure === null);',
    to: 'await delivery.finish(true);',
    killer: { file: clientTest, test: 'a failing record is retried ever later' },
    why: 'a record is lost when its handler fails',
  },
  {
    name: 'idempotency-key-not-stored',
    traps: [],
    file: 'src/machine/idempotency/idempotency.ts',
    from: 'if (first !== null) return decode(replyFormat, first);',
    to: '',
    killer: { file: machineTest, test: 'the repeat of an idempotency key gets the first reply' },
    why: 'a repeated write is done twice',
  },
  {
    name: 'idempotency-key-not-in-snapshot',
    traps: [],
    file: 'src/machine/idempotency/idempotency.ts',
    from: '  restored(): void {',
    to: '  restored(): void {\n    this.#rows.delete(userKey());',
    killer: { file: machineTest, test: 'a snapshot keeps idempotency keys' },
    why: 'a write that is repeated after a restart of the server is done twice',
  },
];
