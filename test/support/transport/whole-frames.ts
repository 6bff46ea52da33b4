/**
 * The messages between servers as their receiver gets them: in one array, also with a long value.
 */

import { wholeOf } from '../../../src/base/encoding/byte-parts.ts';
import * as forwards from '../../../src/transport/messages/forward-codec.ts';
import * as messages from '../../../src/transport/messages/message-codec.ts';

export function encodeMessage(message: Parameters<typeof messages.encodeMessage>[0]): Uint8Array {
  return wholeOf(messages.encodeMessage(message));
}

export function encodeForward(message: forwards.ForwardMessage): Uint8Array {
  return wholeOf(forwards.encodeForward(message));
}
