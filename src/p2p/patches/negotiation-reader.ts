/**
 * Checks the negotiation of a protocol while it arrives: length-prefixed texts, each with a line
 * end, until one is an accepted protocol. It reports the end of the negotiation, or an error. It
 * stores at most one incomplete text, and sends nothing: libp2p negotiates, and this file only
 * detects what is invalid. Source: multistream-select 1.0.0.
 */

/** Longest text, bytes, with its line end: what libp2p itself allows. */
const textBytesMax = 1024;

/** Most texts of a negotiation: two are needed, but others may try several protocols. */
const textsMax = 16;

const lineEnd = 10;
const continues = 0x80;
const nothing = new Uint8Array(0);

/** The first bytes that each side sends in a negotiation. */
export const agreementOpening: Uint8Array = new TextEncoder().encode('\x13/multistream/1.0.0\n');

/** Whether `bytes`, the first of a connection, begin like this, as far as they go. */
export function opensAgreement(bytes: Uint8Array): boolean {
  const head = agreementOpening.subarray(0, bytes.length);
  return head.every((byte, i) => byte === bytes[i]);
}

export class NegotiationReader {
  readonly #accepted: readonly string[];
  /** The beginning of an incomplete text. */
  #partial: Uint8Array = nothing;
  #texts = 0;
  #error: string | null = null;

  /** @param accepted protocols in ASCII, without the line end */
  constructor(accepted: readonly string[]) {
    this.#accepted = accepted;
  }

  /** The error in one line; null: none so far. */
  get error(): string | null {
    return this.#error;
  }

  /** Reads received bytes. True: they name an accepted protocol; bytes after it are not read. */
  read(chunk: Uint8Array): boolean {
    const bytes = this.#partial.length === 0 ? chunk : joined(this.#partial, chunk);
    let at = 0;
    while (at < bytes.length) {
      const first = bytes[at] as number;
      let length = first;
      let begin = at + 1;
      if ((first & continues) !== 0) {
        if (begin === bytes.length) break;
        const second = bytes[begin] as number;
        if ((second & continues) !== 0) return this.#reject('a length that does not end');
        length = (first & ~continues) + second * continues;
        begin += 1;
      }
      if (length === 0) return this.#reject('an empty text');
      if (length > textBytesMax) return this.#reject(`a text of ${length} bytes`);
      const end = begin + length;
      if (end > bytes.length) break;
      if (bytes[end - 1] !== lineEnd) return this.#reject('a text without a line end');
      if (this.#isAccepted(bytes, begin, end - 1)) return true;
      this.#texts += 1;
      if (this.#texts >= textsMax) return this.#reject(`no protocol of ours in ${textsMax} texts`);
      at = end;
    }
    // Copy it: a view, which `slice` of Node's buffers returns, would keep the whole chunk.
    this.#partial = at === bytes.length ? nothing : new Uint8Array(bytes.subarray(at));
    return false;
  }

  #isAccepted(bytes: Uint8Array, begin: number, end: number): boolean {
    for (const protocol of this.#accepted) {
      if (protocol.length === end - begin && isText(bytes, begin, protocol)) return true;
    }
    return false;
  }

  #reject(error: string): false {
    this.#error = `no agreement on a protocol: ${error}`;
    return false;
  }
}

function isText(bytes: Uint8Array, begin: number, text: string): boolean {
  for (let i = 0; i < text.length; i += 1) {
    if (bytes[begin + i] !== text.charCodeAt(i)) return false;
  }
  return true;
}

function joined(head: Uint8Array, tail: Uint8Array): Uint8Array {
  const both = new Uint8Array(head.length + tail.length);
  both.set(head);
  both.set(tail, head.length);
  return both;
}
