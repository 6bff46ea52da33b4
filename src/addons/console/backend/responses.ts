/**
 * The headers of the console's HTTP responses, and the files of its page.
 */

import type { ServerResponse } from 'node:http';
import { gunzipSync } from 'node:zlib';

/** A static file of the console's page, such as its script. */
export interface PageFile {
  readonly type: string;
  readonly gzip: Uint8Array;
  /** A hash of the file's content, used as its ETag. */
  readonly hash: string;
}

/** The Content Security Policy. The console lets no text become markup or code, and browsers
 * enforce that (Trusted Types). */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

/** The headers of every console response. They tell the browser to run only the console's own
 * script, to send nothing to other hosts, and to show the page in no frame. */
export const securityHeaders = {
  'content-security-policy': policy,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
};

/** The decompressed files, by their gzip bytes. All responses share one copy, so that slow clients
 * cannot each hold their own. */
const unpacked = new WeakMap<Uint8Array, Uint8Array>();

/** Sends a file of the page, or 304 Not Modified if the browser has it cached. */
export function sendFile(response: ServerResponse, { type, gzip, hash }: PageFile): void {
  const { headers } = response.req;
  const known = { etag: `W/"${hash}"`, 'cache-control': 'no-cache', vary: 'accept-encoding' };
  const isKnown = headers['if-none-match'] === known.etag;
  const isPacked = /\bgzip\b/.test(String(headers['accept-encoding']));
  const encoding = isPacked ? { 'content-encoding': 'gzip' } : {};
  response.writeHead(isKnown ? 304 : 200, { ...known, ...encoding, 'content-type': type });
  if (isKnown) response.end();
  else response.end(isPacked ? gzip : unpacked.getOrInsertComputed(gzip, gunzipSync));
}
