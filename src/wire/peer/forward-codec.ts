/**
 * Encodes the channel `forward`, which every write through a follower uses: type u8 · ref u64 ·
 * body.
 */

import { unreachable } from '../../base/assert.js';
import { commandBytesMax } from '../../base/limits.js';
import { ByteReader } from '../../encoding/byte-reader.js';
import { ByteWriter } from '../../encoding/byte-writer.js';
import { error as anyError } from '../../encoding/rejection-format.js';
import { WireError } from '../../encoding/wire-error.js';
import { reply } from '../../machine/reply-format.js';
import type { ForwardMessage } from './peer-messages.js';

const forwardCode = { execute: 1, executed: 2, notExecuted: 3 } as const;
const forwardHeadBytes = 9;

const writer = new ByteWriter();

/** Writes a message of the channel `forward`. @throws WireError when a field is over its limit. */
export function encodeForward(message: ForwardMessage): Uint8Array {
  // A message that failed half-way may have left its bytes.
  writer.discard();
  if (message.type === 'execute') writer.ensure(forwardHeadBytes + message.command.length);
  writer.u8(forwardCode[message.type]);
  writer.u64(message.ref);
  switch (message.type) {
    case 'execute':
      checkCommandBytes(message.command.length);
      writer.raw(message.command);
      break;
    case 'executed':
      writer.u64(message.index);
      writer.u64(message.term);
      reply.write(writer, message.reply);
      break;
    case 'notExecuted':
      anyError.write(writer, message.error);
      break;
    default:
      return unreachable(message);
  }
  return writer.finish();
}

/** Reads a message of the channel `forward`; a command is a view. @throws WireError when it is not
 * whole. */
export function decodeForward(bytes: Uint8Array): ForwardMessage {
  const reader = new ByteReader(bytes);
  const type = reader.u8();
  const ref = reader.u64();
  if (type === forwardCode.execute) {
    checkCommandBytes(reader.remaining);
    return { type: 'execute', ref, command: reader.raw(reader.remaining) };
  }
  const message = readAnswer(type, ref, reader);
  reader.expectEnd('a forward message');
  return message;
}

function checkCommandBytes(count: number): void {
  if (count <= commandBytesMax) return;
  throw new WireError(`a command of ${count} bytes, more than the ${commandBytesMax} allowed`);
}

function readAnswer(type: number, ref: number, reader: ByteReader): ForwardMessage {
  switch (type) {
    case forwardCode.executed:
      return {
        type: 'executed',
        ref,
        index: reader.u64(),
        term: reader.u64(),
        reply: reply.read(reader),
      };
    case forwardCode.notExecuted:
      return { type: 'notExecuted', ref, error: anyError.read(reader) };
    default:
      throw new WireError(`a forward message of unknown type ${type}`);
  }
}
