/**
 * Sends each encrypted message with one system call. Noise returns a message in two to four pieces,
 * and libp2p writes each of them to the socket, so each would travel in a packet of its own.
 *
 * It wraps the public method `send` of a raw connection (docs/dev/internals.md).
 */

import type { MessageStream } from '@libp2p/interface';

/** Makes a raw connection join the pieces of what it is given to send. */
export function sendWholeMessages(connection: MessageStream): void {
  const send = connection.send.bind(connection);
  connection.send = (pieces) => send(pieces.subarray());
}
