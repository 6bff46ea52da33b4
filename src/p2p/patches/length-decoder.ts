/**
 * Avoids an expensive exception in Noise for every received chunk. Its decoder of length prefixes
 * reads until a RangeError shows that no bytes are left. The stack trace of this error costs more
 * than decrypting a small message: 8 % of a busy leader's time and 14 % of an idle one's
 * (measured).
 *
 * With this patch, the decoder gets the same prepared error each time. The patch changes a class of
 * @libp2p/utils (pinned). If Noise uses another copy of that package, nothing changes.
 */

import { LengthPrefixedDecoder } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';

type LengthDecoder = (data: Uint8ArrayList | Uint8Array) => number;

/** Internals of the decoder of @libp2p/utils 7.4. */
interface Inside {
  lengthDecoder: LengthDecoder;
  decode(data: Uint8ArrayList | Uint8Array): Generator<Uint8ArrayList>;
}

const nothingLeft = new RangeError('no bytes are left');

let isApplied = false;

const guarded = new WeakSet<LengthDecoder>();

function guard(read: LengthDecoder): LengthDecoder {
  const guardedRead: LengthDecoder = (data) => {
    if (data.byteLength === 0) throw nothingLeft;
    return read(data);
  };
  guarded.add(guardedRead);
  return guardedRead;
}

/** Applies the patch, once per process. */
export function spareLengthErrors(): void {
  const inside = LengthPrefixedDecoder.prototype as unknown as Partial<Inside>;
  const decode = inside.decode;
  if (typeof decode !== 'function' || isApplied) return;
  isApplied = true;
  inside.decode = function decodeWithoutErrors(this: Inside, data): Generator<Uint8ArrayList> {
    if (typeof this.lengthDecoder === 'function' && !guarded.has(this.lengthDecoder)) {
      this.lengthDecoder = guard(this.lengthDecoder);
    }
    return decode.call(this, data);
  };
}
