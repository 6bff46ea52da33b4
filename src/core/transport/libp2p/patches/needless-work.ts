/**
 * Removes two things that libp2p does for each message, and that have no effect. docs/adr/0003 has
 * the measurements.
 *
 * - Noise's decoder of length prefixes reads until a RangeError shows that no bytes are left.
 * - Streams make events also if nobody listens, such as `idle` in three layers after each write.
 *
 * It changes two classes of @libp2p/utils (docs/dev/internals.md).
 */

import { AbstractMessageStream, LengthPrefixedDecoder } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';

type LengthDecoder = (data: Uint8ArrayList | Uint8Array) => number;

/** Internals of the decoder of @libp2p/utils 7.4. */
interface Inside {
  lengthDecoder: LengthDecoder;
  decode(data: Uint8ArrayList | Uint8Array): Generator<Uint8ArrayList>;
}

let isApplied = false;

const guarded = new WeakSet<LengthDecoder>();

/** Patches libp2p to skip needless exceptions and events. Only the first call in a process has an
 * effect. */
export function skipNeedlessWork(): void {
  if (isApplied) return;
  isApplied = true;
  skipLengthErrors();
  skipEventsWithoutListeners();
}

function skipLengthErrors(): void {
  const inside = LengthPrefixedDecoder.prototype as unknown as Inside;
  const decode = inside.decode;
  inside.decode = function decodeWithoutErrors(this: Inside, data): Generator<Uint8ArrayList> {
    const read = this.lengthDecoder;
    if (!guarded.has(read)) {
      // On an empty buffer, libp2p's function throws a costly RangeError. A length of 0 has the
      // same effect: even an empty message needs its prefix, so the decoder waits for more bytes.
      this.lengthDecoder = (rest) => (rest.byteLength === 0 ? 0 : read(rest));
      guarded.add(this.lengthDecoder);
    }
    return decode.call(this, data);
  };
}

function skipEventsWithoutListeners(): void {
  const { prototype } = AbstractMessageStream;
  const dispatch = prototype.safeDispatchEvent;
  prototype.safeDispatchEvent = function dispatchIfListened(type, detail): boolean {
    return this.listenerCount(type) === 0 || dispatch.call(this, type, detail);
  };
}
