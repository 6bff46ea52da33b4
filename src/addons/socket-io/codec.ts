/**
 * Encodes packets for other programs as Socket.IO encodes them for its clients. Another codec would
 * give the clients of other programs other data, such as the fields that a `toJSON` hides.
 */

import { randomUUID } from 'node:crypto';

/** An event, as Socket.IO's parsers take it. */
export interface Packet {
  readonly type: number;
  readonly nsp?: string;
  readonly data: unknown[];
}

/** An encoded packet. */
export type Parts = readonly (string | Uint8Array)[];

/** What Socket.IO's option `parser` takes. */
export interface Parser {
  readonly Encoder: new () => { encode(packet: Packet): Parts };
  readonly Decoder: new () => {
    on(event: 'decoded', listener: (packet: Packet) => void): void;
    add(part: unknown): void;
  };
}

export interface Codec {
  /** @throws what the parser would throw */
  encode(packet: Packet): Parts;
  decode(parts: Parts): Packet;
}

/** The codec of a server with this option `parser`. */
export function codecOf(parser: Parser | undefined): Codec {
  if (parser === undefined) return json;
  const encoder = new parser.Encoder();
  const decode = (parts: Parts): Packet => {
    const [decoder, packets] = [new parser.Decoder(), [] as Packet[]];
    decoder.on('decoded', (packet) => packets.push(packet));
    for (const part of parts) decoder.add(part);
    return packets[0] as Packet;
  };
  return { encode: (packet) => encoder.encode(packet), decode };
}

/** Socket.IO does not expose its default parser, which sends JSON and beside it the bytes. The
 * parts are the JSON, a random text, and the bytes for which that text and a number stand. */
const json: Codec = {
  encode: (packet) => {
    const [mark, bytes] = [randomUUID(), [] as Uint8Array[]];
    const replaced = (value: unknown): unknown => {
      if (value instanceof ArrayBuffer) return replaced(new Uint8Array(value));
      if (ArrayBuffer.isView(value)) {
        return (
          mark + (bytes.push(Buffer.from(value.buffer, value.byteOffset, value.byteLength)) - 1)
        );
      }
      if (typeof value !== 'object' || value === null || 'toJSON' in value) return value;
      if (Array.isArray(value)) return value.map(replaced);
      return Object.fromEntries(
        Object.entries(value).map(([name, part]) => [name, replaced(part)]),
      );
    };
    const text = JSON.stringify(replaced(packet));
    return bytes.length === 0 ? [text] : [text, mark, ...bytes];
  },
  decode: (parts) => {
    const [text, mark, ...bytes] = parts as [string, string?, ...Uint8Array[]];
    if (mark === undefined) return JSON.parse(text);
    const isMarked = (value: unknown) => typeof value === 'string' && value.startsWith(mark);
    return JSON.parse(text, (_, value) =>
      isMarked(value) ? bytes[value.slice(mark.length)] : value,
    );
  },
};
