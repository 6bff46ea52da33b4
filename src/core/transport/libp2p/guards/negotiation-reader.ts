/**
 * Checks the negotiation of a protocol while it arrives: length-prefixed texts, each with a line
 * end, until one is an accepted protocol. It reports the end of the negotiation, or an error. It
 * stores at most one incomplete text, and sends nothing: libp2p negotiates, and this file only
 * detects what is invalid. Source: multistream-select 1.0.0.
 */

import { WireError } from '../../../base/encoding/wire-error.ts';
import { type Chunk, LengthPrefixedReader } from '../streams/length-prefixed.ts';

/** Longest message of a protocol negotiation, with its line end, bytes. libp2p has the same
 * limit. */
const textBytesMax = 1024;

/** Most messages in one protocol negotiation. Two are needed, but other programs may try several
 * protocols. */
const textsMax = 16;

/** The first bytes that each side sends in a negotiation. */
export const multistreamHeader: Uint8Array = new TextEncoder().encode('\x13/multistream/1.0.0\n');

/** Whether the first bytes of a connection match the header of multistream-select, as far as they
 * go. */
export function startsNegotiation(bytes: Uint8Array): boolean {
  const head = multistreamHeader.subarray(0, bytes.length);
  return head.every((byte, i) => byte === bytes[i]);
}

export class NegotiationReader {
  readonly #accepted: readonly string[];
  readonly #reader = new LengthPrefixedReader(textBytesMax);
  #texts = 0;
  #error: string | null = null;

  /** Makes a reader for one negotiation.
   * @param accepted the protocols that end it, in ASCII, without the line end */
  constructor(accepted: readonly string[]) {
    this.#accepted = accepted;
  }

  /** What is wrong with the negotiation, in one line; null: nothing so far. */
  get error(): string | null {
    return this.#error;
  }

  /** Reads received bytes. True: they name an accepted protocol; bytes after it are not read. */
  read(chunk: Chunk): boolean {
    try {
      for (const text of this.#reader.read(chunk)) if (this.#isAccepted(text)) return true;
    } catch (error) {
      this.#error = `no agreement on a protocol: ${(error as WireError).message}`;
    }
    return false;
  }

  /** Whether one message of the negotiation names an accepted protocol.
   * @throws WireError if the message is invalid, or there were too many */
  #isAccepted(bytes: Uint8Array): boolean {
    const text = Buffer.from(bytes).toString('latin1');
    if (text === '') throw new WireError('an empty text');
    if (!text.endsWith('\n')) throw new WireError('a text without a line end');
    if (this.#accepted.includes(text.slice(0, -1))) return true;
    this.#texts += 1;
    if (this.#texts >= textsMax) throw new WireError(`no protocol of ours in ${textsMax} texts`);
    return false;
  }
}
