/**
 * Serves etcd's Go clients 3.4 and 3.5.0, which send a URL or `#initially=[…]` as `:authority`.
 * nghttp2 resets such a stream, and has no option to accept it. So the value is overwritten before
 * nghttp2 reads it. Source: docs/adr/0023; RFC 9113, sections 4.1 and 6.2; RFC 7541.
 *
 * Invariants: only a value with `/` or `#` changes, and no length does. At most one frame is held
 * back. nghttp2 still checks every byte, so whatever is malformed is passed on as it is.
 */

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { frameHeaderBytes, headersType, prefaceBytes } from './held-handshake.ts';

/** nghttp2 rejects a longer frame, bytes: the default of SETTINGS_MAX_FRAME_SIZE. */
const payloadBytesMax = 16_384;

/** The flags of a HEADERS frame that put extra bytes before its header fields (RFC 9113, 6.2). */
const paddedFlag = 0x08;
const priorityFlag = 0x20;
const priorityBytes = 5;

/** The index of `:authority` in HPACK's static table. */
const authorityIndex = 1;

/** The bit before the length of an HPACK string that marks the string as Huffman-coded. */
const huffmanFlag = 0x80;

/** How many of HPACK's Huffman codes have 0, 1, 2, … bits. The code is canonical, so these counts
 * tell where each symbol ends. No character of a URL has a longer code than the table covers. */
const codesByLength = [0, 0, 0, 0, 0, 10, 26, 32, 6, 0, 5, 3, 2, 6];

/** HPACK's Huffman codes of `/` and `#`. Codes of different lengths never have the same value, so
 * the value alone identifies a code. */
const invalidCodes = [0x18, 0xffa];

/** Wraps a socket in a stream that overwrites invalid values of `:authority`. `node:http2` must use
 * this stream instead of the socket. The stream ends with the socket.
 * @param socket paused, with its first bytes unread */
export function withRepairedAuthority(socket: Socket): Duplex {
  const repair = new AuthorityRepair();
  const stream = new Duplex({
    read: () => void socket.resume(),
    writev: (chunks, done) => socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done),
    final: (done) => socket.end(done),
  });
  socket.on('data', (bytes: Buffer) => stream.push(repair.take(bytes)) || socket.pause());
  socket.on('end', () => stream.push(null));
  socket.on('close', () => stream.destroy());
  return stream;
}

/** Overwrites invalid values of `:authority` in the HTTP/2 bytes that one client sends. */
export class AuthorityRepair {
  /** The start of an incomplete frame, which is held back until the rest arrives. */
  #held: Buffer = Buffer.alloc(0);
  /** How many of the next received bytes pass unchanged before the next frame header begins. */
  #skippedBytes = prefaceBytes;

  /** Processes the next bytes from the client.
   * @param next may be changed in place
   * @returns the bytes to pass on to nghttp2 now */
  take(next: Buffer): Buffer {
    const bytes = this.#held.length === 0 ? next : Buffer.concat([this.#held, next]);
    let at = this.#skippedBytes;
    while (at + frameHeaderBytes <= bytes.length) {
      const length = bytes.readUIntBE(at, 3);
      const end = at + frameHeaderBytes + length;
      // CONTINUATION frames are not searched: pseudo-headers come first, so in practice
      // `:authority` is in the HEADERS frame.
      if (bytes[at + 3] === headersType && length <= payloadBytesMax) {
        if (end > bytes.length) break;
        repairFields(bytes.subarray(at + frameHeaderBytes, end), bytes[at + 4] as number);
      }
      at = end;
    }
    this.#skippedBytes = Math.max(0, at - bytes.length);
    // The rest is copied. As a view, it would keep the whole last read of an idle connection in
    // memory.
    this.#held = Buffer.from(bytes.subarray(at));
    return bytes.subarray(0, at);
  }
}

/** Overwrites an invalid `:authority` in the payload of a HEADERS frame. */
function repairFields(payload: Buffer, flags: number): void {
  let at = (flags & paddedFlag ? 1 : 0) + (flags & priorityFlag ? priorityBytes : 0);
  const end = payload.length - (flags & paddedFlag ? (payload[0] ?? 0) : 0);
  /** Reads an HPACK integer (RFC 7541, 5.1). A huge integer may give NaN, which ends the loop below
   * like any bad length. */
  const integer = (prefixBits: number): number => {
    const prefixMax = 2 ** prefixBits - 1;
    let value = (payload[at++] ?? 0) & prefixMax;
    for (let weight = 1, hasMore = value === prefixMax; hasMore; weight *= 128) {
      const byte = payload[at++] ?? 0;
      value += (byte & 127) * weight;
      hasMore = byte > 127;
    }
    return value;
  };
  while (at < end) {
    const first = payload[at] as number;
    const isIndexed = first >= 0x80;
    if (isIndexed || first >> 5 === 1) {
      // An indexed field and a dynamic table size update are only an integer, without a string.
      integer(isIndexed ? 7 : 5);
      continue;
    }
    const nameIndex = integer(first >= 0x40 ? 6 : 4);
    const nameBytes = nameIndex === 0 ? integer(7) : 0;
    at += nameBytes;
    const lengthAt = at;
    const valueBytes = integer(7);
    at += valueBytes;
    if (nameIndex !== authorityIndex || !(at <= end)) continue;
    const [value, lengthByte] = [
      payload.subarray(at - valueBytes, at),
      payload[lengthAt] as number,
    ];
    const isInvalid =
      lengthByte & huffmanFlag ? hasInvalidCode(value) : value.includes('/') || value.includes('#');
    if (!isInvalid) return;
    // The value is overwritten as plain text, which decodes to fewer bytes than Huffman code. So
    // our HPACK table evicts its entries no sooner than the client's, and all indexes stay valid.
    payload[lengthAt] = lengthByte & ~huffmanFlag;
    value.fill('x');
    return;
  }
}

/** Whether a Huffman-coded string has `/` or `#`. */
function hasInvalidCode(value: Buffer): boolean {
  let [code, length, firstCode] = [0, 0, 0];
  for (let bit = 0; bit < 8 * value.length; bit++) {
    code = 2 * code + (((value[bit >> 3] as number) >> (7 - (bit & 7))) & 1);
    const count = codesByLength[++length];
    if (count === undefined) return false;
    if (code >= firstCode + count) firstCode = 2 * (firstCode + count);
    else if (invalidCodes.includes(code)) return true;
    else [code, length, firstCode] = [0, 0, 0];
  }
  return false;
}
