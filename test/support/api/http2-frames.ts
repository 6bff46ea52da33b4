/**
 * Frames of HTTP/2, for tests that send what no library would. Source: RFC 9113 and RFC 7541.
 */

export const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

export const frameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const frameFlag = { endStream: 1, ack: 1, endHeaders: 4, padded: 8 } as const;

/** The longest payload that a server must accept, bytes. */
export const payloadBytesMax = 16_384;

/** A number as four bytes, the highest first. */
export function u32(value: number): number[] {
  return [24, 16, 8, 0].map((shift) => (value >>> shift) & 0xff);
}

/** The bytes of a frame. */
export function frame(
  type: number,
  flags: number,
  id: number,
  payload: ArrayLike<number> = [],
): Uint8Array {
  const length = u32(payload.length).slice(1);
  return Uint8Array.from([...length, type, flags, ...u32(id), ...Array.from(payload)]);
}

/** A block of HPACK without compression. @param headers name, value, name, … */
export function headerBlock(headers: readonly string[]): number[] {
  return headers.flatMap((text, at) => {
    const bytes = Buffer.from(text, 'latin1');
    const length = [Math.min(bytes.length, 127)];
    for (let rest = bytes.length - 127; rest >= 0; rest = rest < 128 ? -1 : rest >> 7) {
      length.push(rest < 128 ? rest : 128 | (rest & 127));
    }
    return [...(at % 2 === 0 ? [0] : []), ...length, ...bytes];
  });
}
