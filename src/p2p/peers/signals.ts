/**
 * Encodes and decodes payloads of the transport's own frames (framing.ts): reasons, which are
 * always one line of limited length, and the questions and notices of copy-detector.ts.
 */

import type { CopyNotice } from '../../network/transport.js';

/** Longest reason, bytes. */
const reasonBytesMax = 512;

/** Size of a question's number, bytes. */
const queryBytes = 4;

/** Encodes a reason, cut to the limit. */
export function encodeReason(reason: string): Uint8Array {
  return new TextEncoder().encode(reason).subarray(0, reasonBytesMax);
}

/** Decodes a reason from an untrusted peer. Control characters and line ends become spaces, to
 * protect terminals and logs. */
export function decodeReason(payload: Uint8Array): string {
  const text = new TextDecoder().decode(payload.subarray(0, reasonBytesMax));
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ').trim() || 'no reason given';
}

/** Encodes a question or its answer. @param question below 2³² */
export function encodeQuery(question: number): Uint8Array {
  const payload = new Uint8Array(queryBytes);
  new DataView(payload.buffer).setUint32(0, question);
  return payload;
}

/** Decodes the number of a question or an answer; null if malformed. */
export function decodeQuery(payload: Uint8Array): number | null {
  if (payload.length !== queryBytes) return null;
  return new DataView(payload.buffer, payload.byteOffset).getUint32(0);
}

/** Encodes a notice. */
export function encodeCopy({ isRejected, reason }: CopyNotice): Uint8Array {
  const line = encodeReason(reason);
  const payload = new Uint8Array(1 + line.length);
  payload[0] = isRejected ? 0 : 1;
  payload.set(line, 1);
  return payload;
}

/** Decodes a notice. */
export function decodeCopy(payload: Uint8Array): CopyNotice {
  return { isRejected: payload[0] !== 1, reason: decodeReason(payload.subarray(1)) };
}
