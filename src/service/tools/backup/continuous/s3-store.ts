/**
 * A bucket of S3, or of a service with its API. Each method makes one attempt: `RetryingStore`
 * repeats it. Import this file only when it is needed: the SDK is large.
 *
 * Invariant: a status of success alone proves nothing. S3 sends the status before it knows the
 * result, and a proxy may answer in its place. So a reply counts only if it has its usual content.
 */

import { getFips, hash } from 'node:crypto';
import * as http from 'node:http';
import * as https from 'node:https';
import { Readable } from 'node:stream';
import * as s3 from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import type { ObjectStore, UploadControl } from './object-store.ts';
import { readS3Settings } from './s3-settings.ts';
import { IncompleteReplyError, statusOf } from './store-failures.ts';

/** A request fails if it cannot connect, or moves no byte, within this time, milliseconds. */
const idleMillisMax = 10_000;

/** The size of the parts of a multipart upload, bytes. S3 takes 10,000 parts, so this allows a
 * backup of 156 GiB. Two parts are in memory at a time. */
const partBytes = 16 * 1024 * 1024;

/** The objects of a bucket below a prefix. */
export class S3Store implements ObjectStore {
  readonly #bucket: string;
  readonly #prefix: string;
  /** The pools of connections outlast a client, or each renewal would leave idle sockets. They are
   * also given to the SDK as objects, or it would use a pool of its own for large parts, which
   * trusts other certificates. */
  readonly #httpAgent = new http.Agent({ keepAlive: true });
  readonly #httpsAgent = new https.Agent({ keepAlive: true });
  #client: Promise<s3.S3Client> | null = null;

  /** @param location `s3://bucket`, or `s3://bucket/prefix` */
  constructor(location: string) {
    const [bucket = '', ...folders] = location.slice('s3://'.length).split('/');
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => folder && `${folder}/`).join('');
  }

  renew(): void {
    this.#client = null;
  }

  async *list(folder: string, after: string): AsyncGenerator<string> {
    const { Bucket, Key: Prefix } = this.#object(folder);
    const request = {
      Bucket,
      Prefix,
      Delimiter: '/',
      ...(after && { StartAfter: Prefix + after }),
    };
    const tokens = new Set<string | undefined>([undefined]);
    for (let ContinuationToken: string | undefined; ;) {
      const command = new s3.ListObjectsV2Command({ ...request, ContinuationToken });
      const page = await (await this.#connect()).send(command);
      const objects = (page.Contents ?? []).map(({ Key = '' }) => Key);
      const folders = (page.CommonPrefixes ?? []).map(({ Prefix: key = '' }) => key);
      const keys = [...objects, ...folders];
      if (page.IsTruncated === undefined || !keys.every((key) => key.startsWith(Prefix))) {
        throw new IncompleteReplyError('the reply to a listing is no list');
      }
      const names = keys.map((key) => key.slice(Prefix.length));
      // A store may ignore `StartAfter`.
      yield* names.filter((name) => name > after).sort();
      ContinuationToken = page.NextContinuationToken || undefined;
      if (!page.IsTruncated) return;
      if (tokens.has(ContinuationToken)) throw new IncompleteReplyError('a listing breaks off');
      tokens.add(ContinuationToken);
    }
  }

  async get(name: string, from = 0): Promise<Readable | null> {
    const download = async (Range?: string) =>
      (await this.#connect()).send(new s3.GetObjectCommand({ ...this.#object(name), Range }));
    try {
      if (from === 0) return (await download()).Body as Readable;
      // A store may refuse a range, or ignore it. S3 itself refuses an empty one, which is asked
      // for if a download breaks after its last byte.
      const { Body, ContentRange } = await download(`bytes=${from}-`).catch((error: unknown) => {
        if (statusOf(error) !== 416 && !isUnsupported(error)) throw error;
        return download();
      });
      return withoutFirst(from - Number(ContentRange?.match(/\d+/)?.[0] ?? 0), Body as Readable);
    } catch (error) {
      if (error instanceof s3.NoSuchKey) return null;
      throw error;
    }
  }

  async put(name: string, body: Readable, { signal, repeat }: UploadControl): Promise<void> {
    const { config } = await repeat(() => this.#connect());
    // Each request of the upload is repeated by itself, so that a failed part does not cost the
    // parts before it.
    const send = (command: s3.PutObjectCommand) => repeat(() => this.#upload(command, signal));
    const client = { config, send } as s3.S3Client;
    const params = { ...this.#object(name), Body: body };
    await new Upload({ client, params, partSize: partBytes, queueSize: 2 }).done();
  }

  async create(name: string, body: string): Promise<boolean | null> {
    const request = { ...this.#object(name), Body: Buffer.from(body), IfNoneMatch: '*' };
    try {
      await this.#upload(new s3.PutObjectCommand(request));
      return true;
    } catch (error) {
      if (isUnsupported(error)) return null;
      // 412 means that the object exists, and 409 that another caller is writing it.
      if (statusOf(error) === 412 || statusOf(error) === 409) return false;
      throw error;
    }
  }

  async delete(name: string): Promise<void> {
    const client = await this.#connect();
    await client.send(new s3.DeleteObjectCommand(this.#object(name))).catch((error: unknown) => {
      // Unlike S3, some stores answer so if there is nothing to delete.
      if ((error as Error).name !== 'NoSuchKey') throw error;
    });
  }

  /** Sends one request of an upload. */
  async #upload(command: s3.PutObjectCommand, signal?: AbortSignal): Promise<unknown> {
    const client = await this.#connect();
    if (command instanceof s3.AbortMultipartUploadCommand) return client.send(command);
    const { input } = command;
    // A bucket with Object Lock demands a checksum. MD5 is the one that every store accepts.
    if (input.Body instanceof Uint8Array && !getFips()) {
      input.ContentMD5 ??= hash('md5', input.Body, 'base64');
    }
    const reply = await client.send(command, signal && { abortSignal: signal });
    if (reply.ETag !== undefined || 'UploadId' in reply) return reply;
    throw new IncompleteReplyError('the reply to an upload does not confirm it');
  }

  #connect(): Promise<s3.S3Client> {
    this.#client ??= readS3Settings().then(({ secureContext, ...settings }) => {
      this.#httpsAgent.options.secureContext = secureContext;
      const agents = { httpAgent: this.#httpAgent, httpsAgent: this.#httpsAgent };
      return new s3.S3Client({
        ...settings,
        followRegionRedirects: true,
        maxAttempts: 1,
        // Several stores reject the SDK's own checksums, so they are used only where MD5 is
        // forbidden. Downloads need none: our files have checksums inside.
        ...(!getFips() && { requestChecksumCalculation: 'WHEN_REQUIRED' }),
        responseChecksumValidation: 'WHEN_REQUIRED',
        requestHandler: {
          ...agents,
          connectionTimeout: idleMillisMax,
          socketTimeout: idleMillisMax,
        },
      });
    });
    return this.#client;
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }
}

/** Whether a store has refused a request because it does not know one of its headers. */
function isUnsupported(error: unknown): boolean {
  const names = /^(NotImplemented|NotSupported|Unsupported\w*|Invalid(Argument|Request))$/;
  return statusOf(error) === 501 || names.test((error as Error).name);
}

/** Returns a stream without its first bytes. */
function withoutFirst(bytes: number, body: Readable): Readable {
  if (bytes === 0) return body;
  async function* rest(): AsyncGenerator<Uint8Array> {
    let left = bytes;
    for await (const chunk of body as AsyncIterable<Uint8Array>) {
      if (left < chunk.length) yield chunk.subarray(Math.max(left, 0));
      left -= chunk.length;
    }
  }
  return Readable.from(rest(), { objectMode: false }).on('close', () => body.destroy());
}
