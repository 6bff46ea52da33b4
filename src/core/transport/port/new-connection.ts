/**
 * A connection that was just accepted. Its first bytes show the protocol: TLS from Quorate clients,
 * HTTP, ZooKeeper's protocol or TLS from other clients, libp2p from other servers. Then the socket
 * is passed on together with these bytes. In all these protocols the dialling side sends first.
 * Source: RFC 8446, sections 4 and 5.1; RFC 9112, section 3; RFC 9113, section 3.4; zookeeper.jute.
 */

import type { Socket } from 'node:net';
import { greetingRequest } from '../network/greeting.ts';

/** Most bytes that are buffered for a connection that waits for its TLS handshake. The first
 * message of our clients has about 300. */
const firstBytesMax = 16 * 1024;

/** The type, version and length before each record of TLS. */
const recordHeadBytes = 5;

/** The protocol of a connection. */
export type Protocol = 'tls' | 'http' | 'zookeeper' | 'greeting' | 'libp2p';

export class NewConnection {
  readonly socket: Socket;
  readonly #recognised: (protocol: Protocol) => void;
  #first: Buffer = Buffer.alloc(0);
  #isRecognised = false;
  readonly #needsHello: boolean;

  /**
   * @param needsHello whether TLS counts as recognised only after its whole first record
   * @param recognised called once, when the first bytes have arrived
   */
  constructor(socket: Socket, needsHello: boolean, recognised: (protocol: Protocol) => void) {
    this.#needsHello = needsHello;
    this.socket = socket;
    this.#recognised = recognised;
    socket.on('error', () => undefined);
    // The socket is read even while the connection waits for its handshake, because only a reader
    // notices that the client has gone.
    socket.on('data', this.#read);
  }

  /** Whether the client's TLS ClientHello names this application protocol (ALPN). */
  offers(protocol: string): boolean {
    return this.#first.includes(protocol);
  }

  /** Returns the socket, paused, as if nothing had been read from it. */
  release(): Socket {
    this.socket.off('data', this.#read);
    this.socket.pause();
    this.socket.unshift(this.#first);
    return this.socket;
  }

  readonly #read = (bytes: Buffer): void => {
    this.#first = this.#first.length === 0 ? bytes : Buffer.concat([this.#first, bytes]);
    // A recognised connection that is still read here must be TLS, because only those wait in a
    // queue. All others are released at once.
    const protocol = this.#isRecognised ? 'tls' : protocolOf(this.#first);
    if (protocol === 'tls' && this.#first.length > firstBytesMax) this.socket.destroy();
    if (protocol === null || this.#isRecognised) return;
    const waitsForHello = protocol === 'tls' && this.#needsHello;
    if (waitsForHello && this.#first.length < recordHeadBytes + this.#first.readUInt16BE(3)) return;
    this.#isRecognised = true;
    this.#recognised(protocol);
  };
}

/** First bytes of HTTP requests. The first entry is HTTP/2. */
const httpStarts = ['PRI * HTTP/2', 'GET /', 'POST /', 'PUT /', 'HEAD /', 'DELETE /', 'OPTIONS /'];

/** ZooKeeper's four-letter words: commands for administrators, sent as the first bytes of a
 * connection. */
const adminWords =
  'conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs';

/** The possible first bytes of ZooKeeper's `connect` request: its length, which depends on the
 * password's length and on the client's version, and then the start of the protocol version. */
const connectStarts = [28, 29, 44, 45].map((bytes) => String.fromCharCode(0, 0, 0, bytes, 0, 0));

const starts = [
  [greetingRequest, 'greeting'] as const,
  ...httpStarts.map((start) => [start, 'http'] as const),
  ...[...connectStarts, ...adminWords.split(' ')].map((start) => [start, 'zookeeper'] as const),
];

/**
 * Detects the protocol from the first bytes; null: more bytes are needed. In a cluster with a
 * secret, libp2p connections begin with random bytes, which look like another protocol a few times
 * in a billion connections.
 */
export function protocolOf(first: Uint8Array): Protocol | null {
  if (first[0] === 0x16 && (first[1] ?? 3) === 3 && (first[2] ?? 0) <= 4) {
    // After two bytes of length comes the type of the message: 1 is ClientHello.
    const type = first[5];
    if (type === undefined) return null;
    return type === 1 ? 'tls' : 'libp2p';
  }
  let mayBeOther = false;
  for (const [start, protocol] of starts) {
    const length = Math.min(first.length, start.length);
    let same = 0;
    while (same < length && first[same] === start.charCodeAt(same)) same++;
    if (same === start.length) return protocol;
    if (same === length) mayBeOther = true;
  }
  return mayBeOther ? null : 'libp2p';
}
