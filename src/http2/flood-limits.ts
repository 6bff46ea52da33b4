/**
 * Limits the frames of one connection that cost the server time, and do nothing useful. Each method
 * that counts one throws Http2Error when there are too many.
 */

import { TokenBucket } from '../base/token-bucket.js';
import { errorCode, Http2Error } from './http2-error.js';

/** Limits early resets, which cost us more than clients (CVE-2023-44487, CVE-2025-8671). */
const resetRate = { burst: 1000, perSecond: 33 };

/** Limits frames without effect (CVE-2019-9511 to -9518). Each response allows two more, and each
 * DATA frame three: clients answer it with window updates, and measure the network by a PING. */
const idleFrameRate = { burst: 1000, perSecond: 100 };
const allowedPerResponse = 2;
const allowedPerData = 3;

/** Frames that may arrive on a stream after its end: its last data, and a reset. */
const latePerStream = 4;

/** Counts the useless frames of one connection. Throws Http2Error above a limit. */
export class FloodLimits {
  readonly #resets = new TokenBucket(resetRate);
  readonly #idleFrames = new TokenBucket(idleFrameRate);
  /** No rate, because the late frames of all streams may come together. */
  #lateFrames = 0;

  elapsed(millis: number): void {
    this.#resets.elapsed(millis);
    this.#idleFrames.elapsed(millis);
  }

  opened(): void {
    this.#lateFrames += latePerStream;
  }

  responded(): void {
    this.#idleFrames.spend(-allowedPerResponse);
  }

  /** A setting has changed this many streams. */
  changed(streams: number): void {
    this.#idleFrames.spend(streams >> 10);
  }

  /** Counts an early reset. */
  reset(): void {
    take(this.#resets, 'too many resets');
  }

  /** Counts a frame without effect. @param dataFrames those sent since the last call */
  idle(tooMany: string, dataFrames: number): void {
    this.#idleFrames.spend(-allowedPerData * dataFrames);
    take(this.#idleFrames, tooMany);
  }

  /** Counts a small frame on a stream that has ended. */
  late(): void {
    if (this.#lateFrames > 0) this.#lateFrames -= 1;
    else take(this.#idleFrames, 'too many frames on ended streams');
  }
}

function take(bucket: TokenBucket, tooMany: string): void {
  if (!bucket.has(1)) throw new Http2Error(errorCode.enhanceYourCalm, tooMany);
  bucket.spend(1);
}
