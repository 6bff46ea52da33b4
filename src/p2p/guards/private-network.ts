/**
 * Admits only peers that have the cluster's secret (libp2p's private networks, PSK v1). Each side
 * sends a nonce, and then encrypts everything with a keystream, below libp2p's own handshake. This
 * layer only keeps strangers away: a recording of it can be replayed. Confidentiality and
 * authentication come from the handshake above it, which proves the key too (docs/adr/0027).
 *
 * The dialler uses the first key of its secret. The other side tries all its keys on the first
 * bytes, whose plain text is always the same, and answers with the key that fits. Until then it
 * sends only its nonce, and waits no longer than a handshake may take. So a cluster can change its
 * key one server at a time (docs/guides/security.md).
 *
 * Invariant: except for the nonces, all bytes in both directions pass through a keystream. This
 * happens in `sendData` and `onData` of libp2p's stream, below its buffers, so bytes are encrypted
 * in the order in which they are sent. Source: libp2p specs, pnet/Private-Networks-PSK-V1.
 */

import { hkdfSync, randomBytes } from 'node:crypto';
import type { MessageStream } from '@libp2p/interface';
import { Uint8ArrayList } from 'uint8arraylist';
import { secretErrors } from '../../network/dial-error.js';
import type { NetworkSecret } from '../../network/network-secret.js';
import { Keystream, nonceBytes, opens } from './keystream.js';
import { agreementOpening, opensAgreement } from './negotiation-reader.js';

/** Bytes needed to find the peer's key: the nonce and the first bytes after it. */
const openingBytes = nonceBytes + agreementOpening.length;

/** Internals of the streams of @libp2p/utils 7.4, below their buffers. */
interface Inside {
  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean };
  onData(data: Uint8Array | Uint8ArrayList): void;
  abort(error: Error): void;
  onTransportClosed(error?: Error): void;
  readonly readBuffer: Uint8ArrayList;
}

/** The prologue of Noise on a connection that uses this key. It is as secret as the key. */
export function prologueOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, '', 'quorate peer handshake', 32));
}

/** Protects an inbound connection. Resolves with the key that the dialler uses. */
export function admit(
  connection: MessageStream,
  secret: NetworkSecret,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const inside = insideOf(connection);
    const nonce = randomBytes(nonceBytes);
    // At once and alone: others may wait for it before they send.
    inside.sendData(new Uint8ArrayList(nonce));
    const aborted = (): void => rejectWith(new Error('it did not speak in time'));
    const closed = (): void => rejectWith(new Error('it closed before it had spoken'));
    const finish = (): void => {
      signal?.removeEventListener('abort', aborted);
      connection.removeEventListener('close', closed);
    };
    const rejectWith = (error: Error): void => {
      finish();
      connection.abort(error);
      reject(error);
    };
    signal?.addEventListener('abort', aborted);
    connection.addEventListener('close', closed);
    receive(inside, secret.understood, {
      opened: (key) => {
        finish();
        seal(inside, new Keystream(key, nonce), null);
        resolve(key);
      },
      failed: (isPlain) => rejectWith(new UnknownPeerError(isPlain)),
    });
    if (signal?.aborted === true) aborted();
  });
}

/** The dialler has shown that it lacks the secret. */
export class UnknownPeerError extends Error {
  override readonly name = 'UnknownPeerError';

  /** @param isPlain it sent unencrypted bytes, as without a secret */
  constructor(isPlain: boolean) {
    super(isPlain ? 'it speaks without a secret' : 'it has another secret, or is no libp2p node');
  }
}

/** Protects an outbound connection. Data may be sent on it at once. @returns its key */
export function enter(connection: MessageStream, secret: NetworkSecret): Uint8Array {
  const inside = insideOf(connection);
  const nonce = randomBytes(nonceBytes);
  const { abort, onTransportClosed } = inside;
  let receivedBytes = 0;
  const reported = (): Error =>
    new Error(receivedBytes === 0 ? secretErrors.closedAtOnce : secretErrors.another);
  // If the connection ends before a valid answer, the secret is probably the cause.
  inside.abort = (error) => {
    const isReset = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
    abort.call(inside, isReset ? reported() : error);
  };
  inside.onTransportClosed = (error) => onTransportClosed.call(inside, error ?? reported());
  const restore = (): void => {
    inside.abort = abort;
    inside.onTransportClosed = onTransportClosed;
  };
  seal(inside, new Keystream(secret.spoken, nonce), nonce);
  receive(inside, [secret.spoken], {
    received: (byteCount) => {
      receivedBytes += byteCount;
    },
    opened: restore,
    failed: () => {
      restore();
      connection.abort(new Error(secretErrors.another));
    },
  });
  return secret.spoken;
}

/** Encrypts outgoing data. @param ahead sent first, unencrypted */
function seal(inside: Inside, stream: Keystream, ahead: Uint8Array | null): void {
  const { sendData } = inside;
  let prefix = ahead;
  inside.sendData = (data) => {
    const { byteLength } = data;
    if (!stream.covers(byteLength)) {
      inside.abort(new Error('the keystream of this connection is used up'));
      return { sentBytes: byteLength, canSendMore: false };
    }
    const head = prefix?.length ?? 0;
    const sealed = new Uint8Array(head + byteLength);
    if (prefix !== null) sealed.set(prefix);
    prefix = null;
    let at = head;
    for (const part of data) {
      sealed.set(part, at);
      at += part.length;
    }
    stream.apply(sealed.subarray(head));
    // A single piece is always taken whole: nothing may be encrypted and sent twice.
    const { canSendMore } = sendData.call(inside, new Uint8ArrayList(sealed));
    return { sentBytes: byteLength, canSendMore };
  };
}

interface Reception {
  readonly received?: (byteCount: number) => void;
  /** One of the keys fits. Data passes from now on. */
  opened(key: Uint8Array): void;
  /** No key fits. */
  failed(isPlain: boolean): void;
}

/** Reads the nonce and the first bytes, finds their key, and then decrypts what arrives. */
function receive(inside: Inside, keys: readonly Uint8Array[], reception: Reception): void {
  const { onData } = inside;
  const before = new Uint8ArrayList();
  let isClosed = false;
  inside.onData = (data) => {
    if (isClosed) return;
    before.append(data);
    reception.received?.(data.byteLength);
    const opening = before.subarray(0, Math.min(before.byteLength, openingBytes));
    const isPlain = opening.length >= agreementOpening.length && opensAgreement(opening);
    if (opening.length < openingBytes && !isPlain) return;
    isClosed = true;
    const nonce = opening.slice(0, nonceBytes);
    const bytes = opening.subarray(nonceBytes);
    const fits = (key: Uint8Array): boolean => opens({ key, nonce }, bytes, agreementOpening);
    const key = isPlain ? undefined : keys.find(fits);
    if (key === undefined) return reception.failed(isPlain);
    const stream = new Keystream(key, nonce);
    unseal(inside, stream, onData);
    before.consume(nonceBytes);
    reception.opened(key);
    inside.onData(before);
  };
  // Data that arrived earlier.
  const early = inside.readBuffer.slice();
  inside.readBuffer.consume(early.length);
  if (early.length > 0) inside.onData(early);
}

/** Decrypts received data. */
function unseal(inside: Inside, stream: Keystream, onData: Inside['onData']): void {
  inside.onData = (data) => {
    if (!stream.covers(data.byteLength)) {
      inside.abort(new Error('the keystream of this connection is used up'));
      return;
    }
    // In place: nothing else uses this memory.
    const opened = data instanceof Uint8Array ? data : data.slice();
    stream.apply(opened);
    onData.call(inside, opened);
  };
}

/** @throws Error if libp2p's internals have changed: nothing may pass unencrypted. */
function insideOf(connection: MessageStream): Inside {
  const inside = connection as unknown as Inside;
  const isKnown =
    typeof inside.sendData === 'function' &&
    typeof inside.onData === 'function' &&
    typeof inside.onTransportClosed === 'function' &&
    typeof inside.readBuffer?.consume === 'function';
  if (!isKnown) throw new Error('this stream of libp2p cannot be closed by a secret');
  return inside;
}
