/**
 * The headers of the library's one call, `Batch`. Without HTTP/2, the headers of the request are
 * implied. Of the response, only a rejection is sent, as a frame like the trailers of gRPC-Web.
 * Source: gRPC's PROTOCOL-WEB.md; docs/adr/0023.
 */

import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { decodeUtf8, utf8Bytes } from '../../../core/base/text/utf8.ts';
import { type GrpcError, percentEncoded } from './grpc-status.ts';
import type { Headers } from './http2-stream.ts';
import { prefixBytes, prefixOf } from './message-splitter.ts';

/** The HTTP/2 headers of a request for the method Batch. */
export const batchHeaders: Headers = {
  ':method': 'POST',
  ':path': '/quorate.v1.Quorate/Batch',
  'content-type': 'application/grpc',
  te: 'trailers',
};

/** The first byte of a frame that has headers instead of a message. */
const headersFlag = 0x80;

/** Encodes an error as a frame like the trailers of gRPC-Web. */
export function statusFrameOf({ code, message }: GrpcError): Uint8Array {
  const text = utf8Bytes(`grpc-status: ${code}\r\ngrpc-message: ${percentEncoded(message)}\r\n`);
  return joinBytes([prefixOf(text.length).fill(headersFlag, 0, 1), text]);
}

/** Parses a frame that `statusFrameOf` has made. Returns no headers if the bytes begin with an
 * ordinary message. */
export function statusIn(bytes: Uint8Array): Headers {
  const text = bytes[0] === headersFlag ? decodeUtf8(bytes.subarray(prefixBytes)) : null;
  const lines = [...(text ?? '').matchAll(/^(grpc-[a-z]+): (.*)$/gm)];
  return Object.fromEntries(lines.map(([, name, value]) => [name, value]));
}
