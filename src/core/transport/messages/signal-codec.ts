/**
 * Encodes the signals that the transports of two servers exchange. peer.proto describes them.
 */

import * as proto from '../../../proto/generated/core/quorate/peer/v1/peer.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { decodeRare, encodeRare } from '../../wire/rare-messages.ts';
import { handshakeBytesMax } from './handshake-codec.ts';

/** A message between the transports of two servers, such as a handshake or a keepalive. Its texts
 * come from an untrusted peer, and may contain anything. */
export type Signal = NonNullable<proto.Signal['body']>;

const message = { type: proto.Signal, name: 'signal', bytesMax: 2 * handshakeBytesMax };

/** Writes a signal. */
export function encodeSignal(signal: Signal): Uint8Array {
  return encodeRare(message, { body: signal });
}

/** Reads a signal. @throws WireError if it is malformed, too large or unknown */
export function decodeSignal(bytes: Uint8Array): Signal {
  const { body } = decodeRare(message, bytes);
  if (body == null) throw new WireError('an unknown signal');
  return body;
}
