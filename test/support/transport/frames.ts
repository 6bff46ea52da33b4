/**
 * The bytes of frames, for tests that play the other end of a stream.
 */

import { ByteWriter } from '../../../src/core/base/encoding/byte-writer.ts';
import { frameKind, writeFrame } from '../../../src/core/transport/libp2p/streams/framing.ts';
import { encodeSignal, type Signal } from '../../../src/core/transport/messages/signal-codec.ts';

/** A frame with its length. */
export function frame(kind: number, payload: Uint8Array): Uint8Array {
  const writer = new ByteWriter(16);
  writeFrame(writer, { kind, payload });
  return writer.finish();
}

/** The frame of a signal. */
export function signal<Case extends Signal['$case']>(
  $case: Case,
  value: Extract<Signal, { $case: Case }>['value'],
): Uint8Array {
  return frame(frameKind.signal, encodeSignal({ $case, value } as Signal));
}

/** The length of a frame of 16 MiB. */
export const hugeLength = Uint8Array.of(0xff, 0xff, 0xff, 0x07);
