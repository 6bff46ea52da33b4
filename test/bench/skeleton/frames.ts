/**
 * The frames of the skeleton: a length and that many bytes. A record or a run of entries on the way
 * out, an index on the way back. Indexes are below 2^32: a skeleton lives for minutes.
 */

import type { TurnSocket } from '../peers/turn-socket.ts';

const lengthBytes = 4;

/** Writes one frame. */
export function writeFrame(socket: TurnSocket, payload: Uint8Array): void {
  const at = socket.space(lengthBytes + payload.length);
  socket.bytes.writeUInt32LE(payload.length, at);
  socket.bytes.set(payload, at + lengthBytes);
}

/** Hands over every whole frame in `bytes`. @returns how many bytes they took. */
export function readFrames(bytes: Buffer, take: (payload: Buffer) => void): number {
  let at = 0;
  while (bytes.length - at >= lengthBytes) {
    const end = at + lengthBytes + bytes.readUInt32LE(at);
    if (end > bytes.length) break;
    take(bytes.subarray(at + lengthBytes, end));
    at = end;
  }
  return at;
}

/** The payload that says how far the sender's disk is. */
export function indexPayload(index: number): Uint8Array {
  const payload = Buffer.alloc(lengthBytes);
  payload.writeUInt32LE(index);
  return payload;
}
