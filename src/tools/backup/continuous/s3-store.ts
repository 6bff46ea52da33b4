/**
 * A bucket of S3, or of a service with its API. Credentials, region and endpoint come from where
 * AWS's own tools take them. Import this file only when it is needed: the SDK is large.
 */

import type { Readable } from 'node:stream';
import * as s3 from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import type { ObjectStore } from './object-store.js';

/** A request fails if it cannot connect, or moves no byte, within this time, milliseconds. */
const idleMillisMax = 10_000;

/** The size of the parts of a multipart upload, bytes. S3 takes 10,000 parts, so this allows a
 * backup of 156 GiB. Two parts are in memory at a time. */
const partBytes = 16 * 1024 * 1024;

/** The objects of a bucket below a prefix. */
export class S3Store implements ObjectStore {
  readonly #client: s3.S3Client;
  readonly #bucket: string;
  readonly #prefix: string;

  /** @param location `s3://bucket`, or `s3://bucket/prefix` */
  constructor(location: string) {
    const [bucket = '', ...folders] = location.slice('s3://'.length).split('/');
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => folder && `${folder}/`).join('');
    const { env } = process;
    // Without this variable, the SDK warns every user of Node 20 about its future releases. The
    // warning does not apply, because our version of the SDK is pinned.
    env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
    this.#client = new s3.S3Client({
      region: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1',
      followRegionRedirects: true,
      // With a custom endpoint, the bucket goes into the path: services other than AWS seldom have
      // a host name for each bucket.
      forcePathStyle: Boolean(env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL']),
      requestHandler: { connectionTimeout: idleMillisMax, socketTimeout: idleMillisMax },
    });
  }

  async *list(folder: string, after: string): AsyncGenerator<string> {
    const { Bucket, Key: Prefix } = this.#object(folder);
    const start = after === '' ? {} : { StartAfter: Prefix + after };
    const request = { Bucket, Prefix, Delimiter: '/', ...start };
    for await (const page of s3.paginateListObjectsV2({ client: this.#client }, request)) {
      const objects = (page.Contents ?? []).map(({ Key }) => Key);
      const folders = (page.CommonPrefixes ?? []).map((each) => each.Prefix);
      yield* [...objects, ...folders].map((key = '') => key.slice(Prefix.length)).sort();
    }
  }

  async get(name: string, from = 0): Promise<Readable | null> {
    const request = { ...this.#object(name), ...(from > 0 && { Range: `bytes=${from}-` }) };
    try {
      return (await this.#client.send(new s3.GetObjectCommand(request))).Body as Readable;
    } catch (error) {
      if (error instanceof s3.NoSuchKey) return null;
      throw error;
    }
  }

  async put(name: string, body: Readable): Promise<void> {
    const params = { ...this.#object(name), Body: body };
    await new Upload({ client: this.#client, params, partSize: partBytes, queueSize: 2 }).done();
  }

  async create(name: string, body: string): Promise<boolean> {
    const request = { ...this.#object(name), Body: body, IfNoneMatch: '*' };
    try {
      await this.#client.send(new s3.PutObjectCommand(request));
      return true;
    } catch (error) {
      // `PreconditionFailed` means that the object exists, and `ConditionalRequestConflict` that
      // another caller is writing it.
      const { name: code } = error as Error;
      if (code === 'PreconditionFailed' || code === 'ConditionalRequestConflict') return false;
      throw error;
    }
  }

  async delete(name: string): Promise<void> {
    await this.#client.send(new s3.DeleteObjectCommand(this.#object(name)));
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }
}
