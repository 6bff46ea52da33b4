/**
 * An S3 in memory, on loopback, that fails as real stores do. While it runs, AWS's variables and
 * files in this process lead to it, and to nothing else.
 */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { BackupFolder } from '../../../src/service/tools/backup/continuous/backup-folder.ts';
import { RetryingStore } from '../../../src/service/tools/backup/continuous/retrying-store.ts';
import { S3Store } from '../../../src/service/tools/backup/continuous/s3-store.ts';
import { StoreClock } from './store-clock.ts';

interface Reply {
  readonly status: number;
  readonly body?: Buffer | string;
  readonly headers?: http.OutgoingHttpHeaders;
}

/** A request, as a fault sees it. */
export interface Call {
  readonly request: http.IncomingMessage;
  readonly isListing: boolean;
  /** Carries the request out. @param hidden how many of the last names a listing leaves out */
  readonly serve: (hidden?: number) => Reply;
  readonly response: http.ServerResponse;
  readonly s3: OddS3;
}

/** Answers a request in a wrong way. @returns null if it has dealt with the connection itself */
export type Fault = (call: Call) => Reply | null;

function refusal(status: number, code: string): Reply {
  return { status, body: `<Error><Code>${code}</Code><Message>${code}</Message></Error>\n` };
}

const half = ({ body = '' }: Reply) => Buffer.from(body).subarray(0, body.length >> 1);

/** The ways in which a store fails. */
export const faults = {
  'success without a body': () => ({ status: 200 }),
  'success with an error in it': () => refusal(200, 'InternalError'),
  'success with half of the body': ({ serve }) => ({ status: 200, body: half(serve()) }),
  'a listing without names': ({ serve }) => serve(Number.POSITIVE_INFINITY),
  'a listing without its last name': ({ serve }) => serve(1),
  'no such key': () => refusal(404, 'NoSuchKey'),
  'access denied': () => refusal(403, 'AccessDenied'),
  'not implemented': () => refusal(501, 'NotImplemented'),
  'slow down for three seconds': ({ s3 }) => {
    s3.busyUntil = s3.clock.monotonicMillis() + 3000;
    return refusal(503, 'SlowDown');
  },
  'renewed credentials': ({ s3 }) => {
    s3.renewKey();
    return refusal(400, 'ExpiredToken');
  },
  'a lost request': ({ response }) => {
    response.destroy();
    return null;
  },
  'a reply that breaks off': ({ serve, response }) => {
    const reply = serve();
    if (!reply.body) response.destroy();
    else
      response.writeHead(reply.status, reply.headers).write(half(reply), () => response.destroy());
    return null;
  },
  silence: ({ s3 }) => {
    s3.clock.fire();
    return null;
  },
} as const satisfies Record<string, Fault>;

export class OddS3 {
  readonly directory = fs.mkdtempSync(path.join(tmpdir(), 'quorate-s3-'));
  readonly clock = new StoreClock();
  objects = new Map<string, Buffer>();
  /** The requests so far. */
  requests: http.IncomingMessage[] = [];
  /** Chooses the fault for a request, by its number from 0; null: none. */
  faultAt: (at: number, call: Call) => Fault | null = () => null;
  /** What the store does with the headers `If-None-Match` and `Range`. */
  extras: 'obeyed' | 'ignored' | 'refused' = 'obeyed';
  busyUntil = 0;
  readonly #server: http.Server;
  readonly #parts: Buffer[] = [];
  #key = 0;

  private constructor(tls: https.ServerOptions | undefined) {
    const answer: http.RequestListener = (request, response) =>
      void buffer(request).then(
        (body) => this.#answer(request, body, response),
        () => response.destroy(),
      );
    this.#server = tls ? https.createServer(tls, answer) : http.createServer(answer);
  }

  static async start(tls?: https.ServerOptions): Promise<OddS3> {
    const s3 = new OddS3(tls);
    await once(s3.#server.listen(0, '127.0.0.1'), 'listening');
    for (const name of Object.keys(process.env)) if (/^AWS_/.test(name)) delete process.env[name];
    Object.assign(process.env, {
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_ENDPOINT_URL: `${tls ? 'https' : 'http'}://127.0.0.1:${s3.port}`,
      AWS_CONFIG_FILE: path.join(s3.directory, 'config'),
      AWS_SHARED_CREDENTIALS_FILE: path.join(s3.directory, 'credentials'),
    });
    s3.renewKey();
    return s3;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Opens the bucket as a new process would. */
  open(patience?: number): BackupFolder {
    const location = 's3://bucket';
    const options = { location, patience, clock: this.clock };
    return new BackupFolder(location, new RetryingStore(new S3Store(location), options));
  }

  /** Ends all faults, and counts the requests anew. */
  heal(): void {
    [this.requests, this.faultAt, this.busyUntil] = [[], () => null, 0];
  }

  /** Puts a new key into AWS's file, and accepts no other. */
  renewKey(): void {
    const text = `[default]\naws_access_key_id=key${++this.#key}\naws_secret_access_key=secret\n`;
    fs.writeFileSync(path.join(this.directory, 'new'), text);
    fs.renameSync(path.join(this.directory, 'new'), path.join(this.directory, 'credentials'));
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
    fs.rmSync(this.directory, { recursive: true, force: true });
  }

  #answer(request: http.IncomingMessage, body: Buffer, response: http.ServerResponse): void {
    const url = new URL(String(request.url), 'http://s3');
    const isListing = url.searchParams.has('list-type');
    const serve = (hidden = 0): Reply =>
      this.#refusal(request, body) ??
      (isListing ? this.#list(url.searchParams, hidden) : this.#object(request, url, body));
    const call = { request, isListing, serve, response, s3: this };
    const fault = this.faultAt(this.requests.push(request) - 1, call);
    const reply = fault === null ? serve() : fault(call);
    if (reply === null) return;
    // Each test opens many stores, whose idle connections would add up.
    response.writeHead(reply.status, { ...reply.headers, connection: 'close' }).end(reply.body);
  }

  #refusal({ headers }: http.IncomingMessage, body: Buffer): Reply | null {
    if (this.clock.monotonicMillis() < this.busyUntil) return refusal(503, 'SlowDown');
    if (!headers.authorization?.includes(`=key${this.#key}/`)) return refusal(400, 'ExpiredToken');
    const hasExtra = (headers['if-none-match'] ?? headers.range) !== undefined;
    const hasNewChecksum = Object.keys(headers).some((name) => /^x-amz-.*checksum/.test(name));
    if (hasNewChecksum || (hasExtra && this.extras === 'refused')) {
      return refusal(501, 'NotImplemented');
    }
    const md5 = headers['content-md5'];
    const isIntact = md5 === undefined || md5 === hash('md5', body, 'base64');
    return isIntact ? null : refusal(400, 'BadDigest');
  }

  /** Lists two names in a page. */
  #list(query: URLSearchParams, hidden: number): Reply {
    const prefix = query.get('prefix') ?? '';
    const after = query.get('continuation-token') ?? query.get('start-after') ?? '';
    const all = [...this.objects.keys()]
      .filter((key) => key.startsWith(prefix))
      .map((key) => key.slice(0, key.indexOf('/', prefix.length) + 1 || undefined));
    const rest = [...new Set(all)].filter((key) => key > after).sort();
    rest.splice(Math.max(0, rest.length - hidden));
    const items = rest.slice(0, 2).map((key) => {
      if (key.endsWith('/')) return `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`;
      return `<Contents><Key>${key}</Key></Contents>`;
    });
    const next = rest.length > 2 ? `<NextContinuationToken>${rest[1]}</NextContinuationToken>` : '';
    const head = `<IsTruncated>${next !== ''}</IsTruncated>${next}`;
    return { status: 200, body: `<ListBucketResult>${head}${items.join('')}</ListBucketResult>` };
  }

  #object({ method, headers }: http.IncomingMessage, url: URL, body: Buffer): Reply {
    const key = decodeURIComponent(url.pathname).replace('/bucket/', '');
    const extras = this.extras === 'obeyed' ? headers : {};
    const stored = this.objects.get(key);
    const written = { status: 200, headers: { etag: '"1"' } };
    if (method === 'POST' || url.searchParams.has('uploadId')) {
      if (method === 'PUT') this.#parts[Number(url.searchParams.get('partNumber')) - 1] = body;
      if (method !== 'POST') return written;
      const isBegin = url.searchParams.has('uploads');
      if (!isBegin) this.objects.set(key, Buffer.concat(this.#parts));
      const result = isBegin ? '<UploadId>1</UploadId>' : '<ETag>1</ETag>';
      return { status: 200, body: `<Result>${result}</Result>` };
    }
    if (method === 'DELETE') {
      this.objects.delete(key);
      return { status: 204 };
    }
    if (method === 'PUT') {
      if (stored && extras['if-none-match']) return refusal(412, 'PreconditionFailed');
      // A bucket with Object Lock demands this.
      if (headers['content-md5'] === undefined) return refusal(400, 'MissingContentMD5');
      this.objects.set(key, body);
      return written;
    }
    if (stored === undefined) return refusal(404, 'NoSuchKey');
    const from = Number(extras.range?.match(/\d+/)?.[0] ?? 0);
    if (from === 0) return { status: 200, body: stored };
    if (from >= stored.length) return refusal(416, 'InvalidRange');
    const range = `bytes ${from}-${stored.length - 1}/${stored.length}`;
    return { status: 206, body: stored.subarray(from), headers: { 'content-range': range } };
  }
}
