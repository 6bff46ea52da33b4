/**
 * A client that sends any frames, also wrong ones, and reads what the server sends.
 */

import { frameHeaderBytes, frameType, u32, u32At } from '../../src/http2/frames.js';
import { type HeaderList, HpackDecoder, HpackEncoder } from '../../src/http2/hpack.js';
import { Http2Connection, preface } from '../../src/http2/http2-connection.js';
import type { Http2Stream } from '../../src/http2/http2-stream.js';

/** A frame from the server. */
export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

/** The bytes of a frame. */
export function frame(
  type: number,
  flags: number,
  id: number,
  payload: ArrayLike<number> = [],
): Uint8Array {
  const length = u32(payload.length).slice(1);
  return Uint8Array.from([...length, type, flags, ...u32(id), ...Array.from(payload)]);
}

/** Headers of a well-formed request. */
export const request: HeaderList = [':method', 'POST', ':scheme', 'http', ':path', '/'];

/** What the server has seen of a request. */
export interface Seen {
  readonly stream: Http2Stream;
  readonly headers: HeaderList;
  readonly body: number[];
  isComplete: boolean;
  isCancelled: boolean;
}

export class Http2Peer {
  readonly requests: Seen[] = [];
  readonly connection: Http2Connection;
  readonly #encoder = new HpackEncoder();
  readonly #decoder = new HpackDecoder();

  /**
   * @param settings payload of its SETTINGS frame; null: it sends nothing yet
   * @param serve makes the server's end. @default its requests are in `requests`
   */
  constructor(
    settings: readonly number[] | null = [],
    serve?: (hasOutput: () => void) => Http2Connection,
  ) {
    this.connection = serve?.(() => undefined) ?? this.#collect();
    if (settings === null) return;
    this.send(Uint8Array.from(preface, (char) => char.charCodeAt(0)));
    this.send(frame(frameType.settings, 0, 0, settings));
    this.read();
  }

  #collect(): Http2Connection {
    return new Http2Connection({
      hasOutput: () => undefined,
      request: (stream, headers, isComplete) => {
        const seen: Seen = { stream, headers, body: [], isComplete, isCancelled: false };
        this.requests.push(seen);
        return {
          data: (bytes, isLast) => {
            seen.body.push(...bytes);
            seen.isComplete = isLast;
          },
          cancelled: () => {
            seen.isCancelled = true;
          },
        };
      },
    });
  }

  send(...frames: readonly Uint8Array[]): void {
    for (const bytes of frames) this.connection.receive(bytes);
  }

  /** The block of these headers. */
  block(headers: HeaderList): readonly number[] {
    return this.#encoder.encode(headers, () => false);
  }

  /** What the server has to send now. */
  read(): readonly Frame[] {
    const chunks = this.connection.takeOutput(0);
    const all = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
    let end = 0;
    for (const chunk of chunks) {
      all.set(chunk, end);
      end += chunk.length;
    }
    const frames: Frame[] = [];
    for (let at = 0; at < all.length; ) {
      const start = at + frameHeaderBytes;
      const next = start + (u32At(all, at) >>> 8);
      const [type = 0, flags = 0] = all.subarray(at + 3);
      frames.push({ type, flags, id: u32At(all, at + 5), payload: all.subarray(start, next) });
      at = next;
    }
    return frames;
  }

  /** The headers in a block of the server. Each must be decoded once, in order. */
  headersOf(block: Uint8Array): HeaderList {
    const headers: string[] = [];
    this.#decoder.decode(block, (name, value) => headers.push(name, value));
    return headers;
  }
}
