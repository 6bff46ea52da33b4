/**
 * Frames the response messages of a call for gRPC, and counts them until they have left.
 * Source: docs/adr/0030.
 *
 * Invariant: all bytes that wait for the client to read them are counted in its account.
 */

import { encode, encodeOwnFields, type MessageType } from '../../../core/wire/protobuf.ts';
import type { Http2Stream } from '../../proto/grpc/http2-stream.ts';
import { prefixBytes } from '../../proto/grpc/message-splitter.ts';
import { type Account, smallMessageBytes } from '../admission/client-memory.ts';

/** While more bytes of a call's responses wait for its client to read them, no further request of
 * the call is processed. */
const unreadBytesMax = 1024 * 1024;

const emptyPrefix = new Uint8Array(prefixBytes);

/** The last small message that any stream has sent, with its encoding. So an event for many
 * watchers is encoded only once. */
let lastSent: { readonly message: unknown; readonly framed: Uint8Array } | null = null;

/** Writes the responses of one call. */
export class MessageWriter {
  /** The bytes that wait for the client to read them, and all bytes that were written. */
  queuedBytes = 0;
  writtenBytes = 0;
  readonly #stream: Pick<Http2Stream, 'send'>;
  readonly #account: Account;
  readonly #type: MessageType;

  constructor(stream: Pick<Http2Stream, 'send'>, account: Account, type: MessageType) {
    this.#stream = stream;
    this.#account = account;
    this.#type = type;
  }

  /** Whether the client leaves so much unread that its requests must wait. */
  get isUnread(): boolean {
    return this.queuedBytes > unreadBytesMax;
  }

  /** Writes one message of a stream.
   * @returns false: there is no memory for the message, so the call must end */
  write(message: never): boolean {
    const framed = lastSent?.message === message ? lastSent.framed : this.framed(message);
    lastSent = framed.length <= smallMessageBytes ? { message, framed } : null;
    // Handlers wait for `onDrained` before they send more. Only the replies of writes that were
    // already under way cannot wait, and without this limit they could fill the memory.
    if (this.isUnread && !this.#account.hasUrgentRoom(framed.length)) return false;
    this.writeBytes(framed);
    return true;
  }

  /** Writes a framed message, or a part of one. */
  writeBytes(bytes: Uint8Array): void {
    this.queuedBytes += bytes.length;
    this.writtenBytes += bytes.length;
    this.#account.reserve(bytes.length);
    this.#stream.send(bytes);
  }

  /** Called when this many bytes have left. */
  sent(bytes: number): void {
    this.queuedBytes -= bytes;
    this.#account.release(bytes);
  }

  /** Called when the stream has closed, with all that it had not sent. */
  close(): void {
    this.sent(this.queuedBytes);
  }

  /** Encodes a message with gRPC's length prefix.
   * @param laterBytes the length of the parts that are sent after these bytes; 0: these bytes are
   *   the whole message */
  framed(message: never, laterBytes = 0): Uint8Array {
    const write = laterBytes === 0 ? encode : encodeOwnFields;
    const bytes = write(this.#type, message, emptyPrefix);
    const length = bytes.length - prefixBytes + laterBytes;
    for (let i = 1; i < prefixBytes; i++) bytes[i] = (length >>> (8 * (4 - i))) & 0xff;
    return bytes;
  }
}
