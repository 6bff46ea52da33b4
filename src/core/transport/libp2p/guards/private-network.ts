/**
 * Admits only peers that have the cluster's secret. Before libp2p's own handshake, each side sends
 * an opening: a nonce, and an HMAC of it under a key of the secret. All later bytes pass unchanged.
 * The opening only picks the key and keeps strangers away, because a recording of it can be
 * replayed. The Noise handshake proves the key, and encrypts (docs/adr/0027).
 *
 * The dialler uses the first key of its secret. The other side tries all its keys, and answers with
 * the one that fits. Until then it sends only its nonce, and waits no longer than a handshake may
 * take. So a cluster can change its key one server at a time (docs/guides/security.md).
 *
 * Invariant: libp2p reads nothing of a connection before its opening has been verified.
 */

import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from 'node:crypto';
import type { MessageStream } from '@libp2p/interface';
import { Uint8ArrayList } from 'uint8arraylist';
import { secretErrors } from '../../network/dial-error.ts';
import type { NetworkSecret } from '../../network/network-secret.ts';
import type { Refusal } from '../../port/refusal.ts';
import { multistreamHeader, startsNegotiation } from './negotiation-reader.ts';

/** Length of a nonce, bytes. Each side of each connection has its own random one. */
export const nonceBytes = 24;

/** Length of the opening that each side sends first, bytes: a nonce and its HMAC-SHA-256. */
const openingBytes = nonceBytes + 32;

/** The end of the nonce of a dialler that waits for its secret, and has only a stand-in. Without
 * this mark, each server that joins would look like one with a wrong secret. */
const standInMark = Buffer.from('stand-in');

/** What an opening that fits no key has shown: a `wrong` key, the mark of a `standIn`, or the
 * `plain` start of libp2p's negotiation, as from a peer without any secret. */
type Mismatch = 'wrong' | 'standIn' | 'plain';

/** Which end of a connection sends an opening (a nonce and its HMAC). The HMAC covers the side, so
 * one end's opening is not valid for the other end. */
type Side = 'dialler' | 'listener';

/** Internals of the streams of @libp2p/utils 7.4, below their buffers. */
interface Inside {
  sendData(data: Uint8ArrayList): unknown;
  onData(data: Uint8Array | Uint8ArrayList): void;
  abort(error: Error): void;
  onTransportClosed(error?: Error): void;
  readonly readBuffer: Uint8ArrayList;
}

/** The prologue of Noise on a connection that uses this key. It is as secret as the key. */
export function prologueOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, '', 'quorate peer handshake', 32));
}

/** The HMAC of a nonce under a key of the secret. Each side sends it after its nonce, to show which
 * key it has. */
export function tagOf(key: Uint8Array, side: Side, nonce: Uint8Array): Uint8Array {
  return createHmac('sha256', key).update(`quorate opening of a ${side}`).update(nonce).digest();
}

/** Checks that the dialler of an inbound connection has the cluster's secret, and answers it.
 * Resolves with the key that the dialler uses. */
export function protectInbound(
  connection: MessageStream,
  secret: NetworkSecret,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const inside = insideOf(connection);
    const nonce = randomBytes(nonceBytes);
    // The nonce is sent at once, because some diallers wait for it before they send. Its HMAC must
    // wait until we know which key the dialler uses.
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
    receive(inside, 'dialler', secret.understood, {
      opened: (key) => {
        finish();
        inside.sendData(new Uint8ArrayList(tagOf(key, 'listener', nonce)));
        resolve(key);
      },
      failed: (mismatch) => {
        const isWaiting = mismatch === 'standIn';
        rejectWith(
          isWaiting ? new Error('it waits for the secret') : new UnknownPeerError(mismatch),
        );
      },
    });
    if (signal?.aborted === true) aborted();
  });
}

/** The error for an inbound connection whose dialler has shown that it lacks the cluster's
 * secret. */
export class UnknownPeerError extends Error {
  override readonly name = 'UnknownPeerError';
  readonly credentials: Refusal['credentials'];

  constructor(mismatch: 'wrong' | 'plain') {
    const isPlain = mismatch === 'plain';
    super(isPlain ? 'it speaks without a secret' : 'it has another secret, or is no libp2p node');
    this.credentials = isPlain ? 'none' : 'wrong';
  }
}

/** Shows the cluster's secret on an outbound connection, and checks the answer when it arrives.
 * Data may be sent on the connection at once.
 * @param isStandIn whether this server still waits for its real secret
 * @returns the key that the connection uses */
export function protectOutbound(
  connection: MessageStream,
  secret: NetworkSecret,
  isStandIn = false,
): Uint8Array {
  const inside = insideOf(connection);
  const nonce = randomBytes(nonceBytes);
  if (isStandIn) nonce.set(standInMark, nonceBytes - standInMark.length);
  const { abort, onTransportClosed } = inside;
  let receivedBytes = 0;
  const reported = (): Error =>
    new Error(receivedBytes === 0 ? secretErrors.closedAtOnce : secretErrors.another);
  // If the connection ends before a valid answer, the secret is probably the cause. These wrappers
  // say so, in place of a bare "connection reset".
  inside.abort = (error) => {
    const isReset = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
    abort.call(inside, isReset ? reported() : error);
  };
  inside.onTransportClosed = (error) => onTransportClosed.call(inside, error ?? reported());
  const restore = (): void => {
    inside.abort = abort;
    inside.onTransportClosed = onTransportClosed;
  };
  inside.sendData(new Uint8ArrayList(nonce, tagOf(secret.spoken, 'dialler', nonce)));
  receive(inside, 'listener', [secret.spoken], {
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

interface Reception {
  readonly received?: (byteCount: number) => void;
  /** Called when the other side's HMAC fits this key. Data passes from now on. */
  opened(key: Uint8Array): void;
  /** Called when the other side's HMAC fits no key. */
  failed(mismatch: Mismatch): void;
}

/** Holds back the input of a connection until the other side's opening (a nonce and its HMAC) has
 * arrived, and finds the key that fits it. */
function receive(
  inside: Inside,
  side: Side,
  keys: readonly Uint8Array[],
  reception: Reception,
): void {
  const { onData } = inside;
  const before = new Uint8ArrayList();
  let isDecided = false;
  inside.onData = (data) => {
    if (isDecided) return;
    before.append(data);
    reception.received?.(data.byteLength);
    const opening = before.subarray(0, Math.min(before.byteLength, openingBytes));
    const isPlain = opening.length >= multistreamHeader.length && startsNegotiation(opening);
    if (opening.length < openingBytes && !isPlain) return;
    isDecided = true;
    if (isPlain) return reception.failed('plain');
    const [nonce, tag] = [opening.subarray(0, nonceBytes), opening.subarray(nonceBytes)];
    const fits = (key: Uint8Array): boolean => timingSafeEqual(tag, tagOf(key, side, nonce));
    const key = keys.find(fits);
    const isStandIn = standInMark.equals(nonce.subarray(-standInMark.length));
    if (key === undefined) return reception.failed(isStandIn ? 'standIn' : 'wrong');
    inside.onData = onData;
    before.consume(openingBytes);
    reception.opened(key);
    if (before.byteLength > 0) inside.onData(before);
  };
  // Bytes that arrived before `onData` was replaced are already in libp2p's buffer. They must go
  // through the same check.
  const early = inside.readBuffer.slice();
  inside.readBuffer.consume(early.length);
  if (early.length > 0) inside.onData(early);
}

/** Gives access to the internals of a libp2p connection.
 * @throws Error if they have changed, because peers without the secret might otherwise pass */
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
