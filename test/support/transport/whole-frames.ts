/**
 * The messages between servers as their receiver gets them: in one array, also with a long value.
 */

import { wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import {
  type ForwardMessage,
  forwardCodec,
} from '../../../src/core/transport/messages/forward-codec.ts';
import * as messages from '../../../src/core/transport/messages/message-codec.ts';
import type { Reply } from '../../../src/service/state/commands/commands.ts';
import { reply } from '../../../src/service/state/reply-format.ts';

export function encodeMessage(message: Parameters<typeof messages.encodeMessage>[0]): Uint8Array {
  return wholeOf(messages.encodeMessage(message));
}

const forwards = forwardCodec(reply);

export function encodeForward(message: ForwardMessage<Reply>): Uint8Array {
  return wholeOf(forwards.payloadOf(message));
}

export const decodeForward = forwards.decode;
