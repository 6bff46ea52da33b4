/**
 * The messages of the channel `forward`, which every write through a follower uses. Layout: type
 * u8 · ref u64 · body.
 */

import { type Format, record, rest, u64, union } from '../../base/encoding/format.ts';
import { error } from '../../base/encoding/rejection-format.ts';
import { withinSize } from '../../base/encoding/schemas.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { commandBytesMax, frameBytesMax } from '../../base/limits.ts';
import { type FrameCodec, frameCodec } from './frame-codec.ts';

const command: Format<Uint8Array> = {
  write: (writer, value) => rest.write(writer, withinSize(value, commandBytesMax, 'a command')),
  read: (reader) => withinSize(rest.read(reader), commandBytesMax, 'a command'),
};

/** A write that a follower forwards to the leader, or the leader's answer. The follower chooses
 * `ref`, which is unique among its open requests, and the answer repeats it. */
export type ForwardMessage<Reply = unknown> = { readonly ref: number } & (
  | { readonly type: 'execute'; readonly command: Uint8Array }
  /** The leader has applied the command, in the log entry with this index and term. */
  | {
      readonly type: 'executed';
      readonly index: number;
      readonly term: number;
      readonly reply: Reply;
    }
  | { readonly type: 'notExecuted'; readonly error: ErrorInfo }
);

/** Makes the codec of the channel `forward`. A decoded command is a view of the input, not a copy.
 * @param reply the format of the state machine's replies */
export function forwardCodec<Reply>(reply: Format<Reply>): FrameCodec<ForwardMessage<Reply>> {
  const name = 'a forward message';
  const messages = {
    execute: { code: 1, body: record({ ref: u64, command }) },
    executed: {
      code: 2,
      body: record({ ref: u64, index: u64, term: u64, reply: reply as Format<unknown> }),
    },
    notExecuted: { code: 3, body: record({ ref: u64, error }) },
  };
  const message = union<ForwardMessage, 'type'>('type', messages, name);
  return frameCodec(message as Format<ForwardMessage<Reply>>, name, frameBytesMax);
}
