/**
 * Delays the server's part of the handshake of HTTP/2. A gRPC client spreads its calls over all
 * servers that have sent their settings, so the client avoids this server meanwhile. Our own
 * clients send their first request without waiting (RFC 9113, 3.4), and are served at once.
 * Source: docs/adr/0025.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../../core/base/clock.ts';

/** How often a held handshake checks whether it may go on, milliseconds. */
const checkMillis = 20;

/** The length of the connection preface, which an HTTP/2 client sends before its first frame, bytes
 * (RFC 9113, 3.4). */
export const prefaceBytes = 24;
/** The length of an HTTP/2 frame header, bytes (RFC 9113, 4.1). */
export const frameHeaderBytes = 9;
/** The type of the frame HEADERS (RFC 9113, 6.2). */
export const headersType = 1;

/** The most bytes that are buffered during a held handshake. A client that only waits sends much
 * less. Any other client is served at once, so that the limits of an HTTP/2 session apply to it. */
const heldBytesMax = 256;

/**
 * Calls `begin` when `isHeld` returns false, or when the client sends a request without waiting. If
 * the client disconnects first, `begin` is never called.
 * @param socket paused, with its first bytes unread. `begin` finds the socket in the same state
 */
export function holdHandshake(
  socket: Socket,
  { clock, isHeld }: { readonly clock: Clock; readonly isHeld: () => boolean },
  begin: () => void,
): void {
  if (!isHeld()) return begin();
  let held = Buffer.alloc(0);
  const close = (): void => void socket.destroy();
  const release = (): void => {
    timer.cancel();
    socket.off('data', take).off('end', close).pause().unshift(held);
    begin();
  };
  const take = (bytes: Buffer): void => {
    held = Buffer.concat([held, bytes]);
    if (held.length > heldBytesMax || hasRequest(held)) release();
  };
  const check = (): void => {
    if (socket.destroyed) return;
    if (isHeld()) timer = clock.after(checkMillis, check);
    else release();
  };
  let timer = clock.after(checkMillis, check);
  socket.on('data', take).on('end', close).resume();
}

function hasRequest(bytes: Buffer): boolean {
  let at = prefaceBytes;
  while (at + frameHeaderBytes <= bytes.length) {
    if (bytes[at + 3] === headersType) return true;
    at += frameHeaderBytes + bytes.readUIntBE(at, 3);
  }
  return false;
}
