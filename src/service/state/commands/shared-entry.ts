/**
 * The command `shared`: small writes of any sessions in one log entry. The state machine applies
 * them in order, each as if it had an entry of its own (machine.ts). Layout: count u16, then for
 * each write its length u32 and the bytes of its command. Source: docs/adr/0017.
 *
 * Invariant: a shared entry takes about a millisecond to apply, and its reply is small. So only
 * writes with bounded work and a bounded reply may share.
 */

import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { bodyReader, type Format, list, record, u16 } from '../../../core/base/encoding/format.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { type CommandFormats, commandVersion, headBytes, sessionTag } from '../command-format.ts';
import { append, keyCommands } from '../keys/key-format.ts';
import { streamCommands } from '../streams/stream-format.ts';
import { isQuickRequest, znodeCommands } from '../zookeeper/znode-commands.ts';
import type { Command, SharedEntry, SharedWrite } from './commands.ts';
import type { KeyOp } from './key-commands.ts';

/** The most writes in a shared entry. */
export const sharedWritesMax = 256;

/** The longest encoded write that may share an entry, bytes. A longer write gains little. */
export const sharedWriteBytesMax = 2048;

/** The most records of an append that shares an entry. So a shared entry has no more records than
 * any other entry (`batchRecordsMax`). */
const recordsMax = 32;

/** The most comparisons of a transaction that shares an entry, and the most operations in each of
 * its branches. */
const txnOpsMax = 4;

const code = 17;
const { put, add, deleteRange, txn } = keyCommands;
const { writeZnodes } = znodeCommands;
const formats = { put, add, deleteRange, txn, append: streamCommands.append, writeZnodes };
const readBody = bodyReader<Command>('op', formats, 'a shared write');

/**
 * Whether a command may share an entry. Changing this rule needs a new version of the state
 * machine. These commands must never share:
 *  - those whose log index identifies something: a session, the owner of idempotency keys, the
 *    deletion of a stream;
 *  - transactions with appends, and `consume`: readers pair their records by the log index;
 *  - the empty transaction that fills a gap in a session, because its reply may be that of a large
 *    earlier write.
 */
export function mayShare(command: Command): command is SharedWrite {
  switch (command.op) {
    case 'append':
      return command.records.length <= recordsMax;
    case 'writeZnodes':
      return command.writes.every(({ request }) => isQuickRequest(request));
    case 'txn': {
      const { compares, success, failure } = command;
      return (
        success.length > 0 &&
        Math.max(compares.length, success.length, failure.length) <= txnOpsMax &&
        compares.every(({ end }) => end === null) &&
        success.every(changesOneKey) &&
        failure.every(changesOneKey)
      );
    }
    default:
      return changesOneKey(command);
  }
}

/** Whether an operation changes one key, and neither copies nor returns a stored value. */
function changesOneKey(op: Command | KeyOp): boolean {
  if (op.op === 'put') return !op.prevKv && op.value !== null;
  return op.op === 'add' || (op.op === 'deleteRange' && op.end === null && !op.prevKv);
}

const writeWriter = new ByteWriter();

const write: Format<SharedWrite> = {
  write: (writer, value) => {
    const { code, body } = formats[value.op];
    writeWriter.discard();
    writeWriter.u8(code);
    writeWriter.u8(commandVersion);
    (body as Format<object>).write(writeWriter, value);
    writer.bytes(writeWriter.unfinished(), sharedWriteBytesMax, 'a shared write');
  },
  read: (reader) => {
    const length = reader.u32();
    const start = reader.position;
    const [op, version] = [reader.u8(), reader.u8()];
    if (length > sharedWriteBytesMax || version !== commandVersion) {
      throw new WireError(`a shared write of ${length} bytes and version ${version}`);
    }
    const command = readBody(op, reader);
    if (reader.position - start !== length) throw new WireError('a shared write of a wrong length');
    if (!mayShare(command)) throw new WireError(`this ${command.op} cannot share an entry`);
    return command;
  },
};

/** The format of the command. A leader weighs each of its writes
 * (serving/quota/state-quota.ts). */
export const sharedCommands: CommandFormats<SharedEntry> = {
  shared: {
    code,
    since: 2,
    weight: 'adds',
    body: record({ writes: list(u16, write, sharedWritesMax, 'shared writes') }),
  },
};

const entryWriter = new ByteWriter();

/** Encodes a shared entry from its encoded writes, without decoding them. */
export function encodeShared(writes: readonly Uint8Array[]): Uint8Array {
  entryWriter.discard();
  entryWriter.ensure(writes.reduce((sum, { length }) => sum + 4 + length, headBytes + 2));
  entryWriter.u8(code);
  entryWriter.u8(commandVersion);
  entryWriter.u16(writes.length);
  for (const bytes of writes) entryWriter.bytes(bytes, sharedWriteBytesMax, 'a shared write');
  return entryWriter.finish();
}

/** The encoded appends of a shared entry by their stream, including those that were rejected or
 * repeated. Only the names are decoded, because the reader of one stream pays for this scan of all.
 * @throws WireError */
export function sharedAppends(entry: Uint8Array): ReadonlyMap<string, readonly Uint8Array[]> {
  const byStream = new Map<string, Uint8Array[]>();
  const reader = new ByteReader(entry, headBytes);
  for (let left = reader.u16(); left > 0; left--) {
    const bytes = reader.bytes(sharedWriteBytesMax, 'a shared write');
    if (bytes[0] !== formats.append.code) continue;
    const fields = new ByteReader(bytes, headBytes);
    sessionTag.read(fields);
    byStream.getOrInsert(append.stream.read(fields), []).push(bytes);
  }
  return byStream;
}
