/**
 * Mutants of snapshots: what is frozen, how it is written, what a server begins from.
 */

import type { Mutant } from './mutant.js';

const machineTest = 'machine/snapshot.test.ts';
const filesTest = 'storage/snapshot-files.test.ts';
const replicaTest = 'replica/restore.test.ts';
const goesOn = 'a machine restored while the frozen one went on';

/** Rules of snapshots, each broken. */
export const snapshotMutants: readonly Mutant[] = [
  {
    name: 'snapshot-without-sessions',
    traps: [45],
    file: 'src/machine/sessions/sessions.ts',
    from: 'return { rows: rowsOf([...this.#byId.values()]) };',
    to: 'return { rows: [] };',
    killer: { file: machineTest, test: 'trap 45: a request that was repeated' },
    why: 'a request that is sent again after a restart is done twice',
  },
  {
    name: 'snapshot-without-members',
    traps: [45],
    file: 'src/machine/cluster/members.ts',
    from: 'rowsOf(this.#tombstones, this.#tombstones.length, [...this.#history])',
    to: 'rowsOf(this.#tombstones, 0, this.#history.slice(-1))',
    killer: { file: machineTest, test: 'trap 45: configuration, tombstones' },
    why: 'removed members are forgotten',
  },
  {
    name: 'snapshot-index-one-ahead',
    traps: [42],
    file: 'src/machine/machine.ts',
    from: '    const index = this.#appliedIndex;\n    const term',
    to: '    const index = this.#appliedIndex + 1;\n    const term',
    killer: { file: machineTest, test: goesOn },
    why: 'the entry behind the snapshot is never applied',
  },
  {
    name: 'frozen-sessions-change',
    traps: [42],
    file: 'src/machine/sessions/sessions.ts',
    from: '    if (session.epoch === this.#epoch) return session;\n',
    to: '    if (session.epoch <= this.#epoch) return session;\n',
    killer: { file: machineTest, test: goesOn },
    why: 'a snapshot holds replies of commands that it does not hold',
  },
  {
    name: 'frozen-streams-change',
    traps: [42],
    file: 'src/machine/streams/streams.ts',
    from: '    if (found.epoch === this.#epoch) return found;\n',
    to: '    if (found.epoch <= this.#epoch) return found;\n',
    killer: { file: machineTest, test: goesOn },
    why: 'a snapshot holds records that come after it, and they are counted twice',
  },
  {
    name: 'snapshot-named-before-its-sync',
    traps: [41],
    file: 'src/storage/snapshots/snapshot-writer.ts',
    from: '  yield (next) => file.sync(next);\n',
    to: '',
    killer: { file: filesTest, test: 'a crash at every operation' },
    why: 'a power cut leaves zeros under the name of a snapshot',
  },
  {
    name: 'snapshot-name-not-synced',
    traps: [41],
    file: 'src/storage/segments/segment-files.ts',
    from: '    else disk.syncDirectory(directory, done);\n',
    to: '    else done(null);\n',
    killer: { file: filesTest, test: 'a crash at every operation' },
    why: 'a restored directory has no snapshot after a power cut',
  },
  {
    name: 'snapshot-hash-unchecked',
    traps: [40],
    file: 'src/storage/snapshots/snapshot-reader.ts',
    from: "    if (counted.hash.some((byte, i) => byte !== hash[i])) throw new WireError('a wrong SHA-256');\n",
    to: '',
    killer: { file: filesTest, test: 'a chunk of another snapshot' },
    why: 'a machine is made of pieces of two states',
  },
  {
    name: 'snapshot-read-by-recursion',
    traps: [],
    file: 'src/storage/snapshots/snapshot-reader.ts',
    from: 'this.#step(() => then(buffered.slice(0, count)))',
    to: 'then(buffered.slice(0, count))',
    killer: { file: filesTest, test: 'many tiny chunks' },
    why: 'a file with many small frames ends the process that reads it',
  },
  {
    name: 'snapshot-crc-unchecked',
    traps: [40],
    file: 'src/storage/snapshots/snapshot-format.ts',
    from: '  return crc === frameCrc(head, payload, number, checksum);\n',
    to: '  return crc >= 0 || frameCrc(head, payload, number, checksum) > 0;\n',
    killer: { file: filesTest, test: 'every turned bit' },
    why: 'rotten rows get into a machine in the making',
  },
  {
    name: 'snapshot-of-another-term',
    traps: [12],
    file: 'src/replica/consensus/restore.ts',
    from: '  if (term !== there) return',
    to: '  if (term === -1) return',
    killer: { file: replicaTest, test: 'trap 12' },
    why: 'a server begins in a state that its log never had',
  },
  {
    name: 'snapshot-of-another-cluster',
    traps: [12],
    file: 'src/replica/consensus/restore.ts',
    from: '  if (clusterId !== order.clusterId) return',
    to: "  if (clusterId === '') return",
    killer: { file: replicaTest, test: 'trap 12' },
    why: 'after a rescue the state of the old cluster comes back',
  },
  {
    name: 'sweeping-stops-the-applier',
    traps: [],
    file: 'src/replica/checkpoints/checkpointer.ts',
    from: 'const sweptShare = 1 / 8;',
    to: 'const sweptShare = 1;',
    killer: { file: 'replica/checkpointer.test.ts', test: 'sweeping leaves room' },
    why: 'after a large deletion, other clients wait for each checkpoint',
  },
  {
    name: 'checkpoint-outgrows-the-disk',
    traps: [],
    file: 'src/replica/checkpoints/checkpointer.ts',
    from: '(bytes + count * pageBytes) / diskBytesMax',
    to: 'bytes / diskBytesMax',
    killer: { file: 'replica/checkpointer.test.ts', test: 'few scattered rows' },
    why: 'a checkpoint never fits, so not even a deletion frees the disk',
  },
  {
    name: 'checkpoint-ahead-of-the-log',
    traps: [38],
    file: 'src/replica/checkpoints/checkpointer.ts',
    from: 'core.status().persisted < checkpoint.header.base.index;',
    to: 'core.status().persisted < 0;',
    killer: { file: 'replica/checkpointer.test.ts', test: 'never ahead of the durable log' },
    why: 'after a power cut the store knows more than the log',
  },
];
