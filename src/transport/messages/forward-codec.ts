/**
 * The messages of the channel `forward`, which every write through a follower uses. Layout: type
 * u8 · ref u64 · body.
 */

import type { Payload } from '../../base/encoding/byte-parts.ts';
import { type Format, record, rest, type UnionOf, u64, union } from '../../base/encoding/format.ts';
import { error } from '../../base/encoding/rejection-format.ts';
import { withinSize } from '../../base/encoding/schemas.ts';
import { commandBytesMax, frameBytesMax } from '../../base/limits.ts';
import { reply } from '../../state/reply-format.ts';
import { frameCodec } from './frame-codec.ts';

const command: Format<Uint8Array> = {
  write: (writer, value) => rest.write(writer, withinSize(value, commandBytesMax, 'a command')),
  read: (reader) => withinSize(rest.read(reader), commandBytesMax, 'a command'),
};

const messages = {
  execute: { code: 1, body: record({ ref: u64, command }) },
  /** The leader has applied the command. `index` and `term` identify the log entry that gave this
   * reply. */
  executed: { code: 2, body: record({ ref: u64, index: u64, term: u64, reply }) },
  notExecuted: { code: 3, body: record({ ref: u64, error }) },
};

/** A write that a follower forwards to the leader, or the leader's answer. The follower chooses
 * `ref`, which is unique among its open requests, and the answer repeats it. */
export type ForwardMessage = UnionOf<'type', typeof messages>;

const message = union<ForwardMessage, 'type'>('type', messages, 'a forward message');

const codec = frameCodec(message, 'a forward message', frameBytesMax);

/** Writes a message of the channel `forward`. @throws WireError when a field is over its limit. */
export const encodeForward: (message: ForwardMessage) => Payload = codec.payloadOf;

/** Reads a message of the channel `forward`. A command in it is a view of the input, not a copy.
 * @throws WireError if the message is malformed */
export const decodeForward = codec.decode;
