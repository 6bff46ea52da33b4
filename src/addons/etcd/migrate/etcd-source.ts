/**
 * One connection to a running etcd, with the calls that `quorate mirror` needs. The calls only
 * read.
 *
 * Invariant: each call ends within `answerMillis`, and throws only SourceError.
 */

import { once } from 'node:events';
import * as http2 from 'node:http2';
import { staysOnThisHost } from '../../../core/transport/network/socket-path.ts';
import { readableMessage } from '../../../core/transport/network/tls-errors.ts';
import { decode, encode, type MessageType, type Writable } from '../../../core/wire/protobuf.ts';
import {
  AuthenticateRequest,
  AuthenticateResponse,
} from '../../../proto/generated/etcdserverpb/auth.ts';
import * as kv from '../../../proto/generated/etcdserverpb/kv.ts';
import * as lease from '../../../proto/generated/etcdserverpb/lease.ts';
import { allowsCleartext, cleartextError } from '../../../service/client/cleartext.ts';
import { type LeaseId, leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { MessageSplitter, prefixOf } from '../../../service/proto/grpc/message-splitter.ts';

/** The time limit of a call to etcd, milliseconds. etcd itself gives up after about 7 s, but a
 * large page of keys takes longer. */
const answerMillis = 30_000;

/** One zero byte. In etcd, this is the lowest key, and as the end of a range it means "up to the
 * last key". */
export const firstKey = Uint8Array.of(0);

/** Where etcd is, and how to log in. */
export interface SourceAddress {
  /** The URL of etcd: `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly url: string;
  /** Certificates and the key for TLS, in PEM. */
  readonly tls?: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };
  readonly user?: { readonly name: string; readonly password: string };
}

/** A key of etcd. A deletion has version 0. */
export type SourceKey = Omit<kv.KeyValue, 'lease'> & { readonly lease: LeaseId };

/** A call to etcd has failed. The connection must not be used any more. */
export class SourceError extends Error {
  override readonly name = 'SourceError';

  /** Whether etcd has compacted the revision that was asked for. */
  get isCompacted(): boolean {
    return this.message.endsWith(compacted);
  }
}

const compacted = 'required revision has been compacted';

/** Reads from a running etcd. Each call ends in time, and throws only SourceError. */
export class EtcdSource {
  readonly #session: http2.ClientHttp2Session;
  readonly #url: string;
  #token: { readonly token?: string } = {};

  constructor({ url, tls }: SourceAddress) {
    // With Node's default flow-control window of 64 KiB, a distant etcd would wait most of the
    // time.
    const windowBytes = 4 * 1024 * 1024;
    this.#url = url;
    this.#session = http2.connect(url, { ...tls, settings: { initialWindowSize: windowBytes } });
    this.#session.on('connect', () => this.#session.setLocalWindowSize(2 * windowBytes));
    // Errors of the session are reported by its calls. Without a listener, an error would crash the
    // process.
    this.#session.on('error', () => undefined);
  }

  close(): void {
    // The session is destroyed in a later turn of the event loop, because Node can crash if a
    // session ends in the middle of a read (docs/adr/0023).
    setImmediate(() => this.#session.destroy());
  }

  /** Fails unless the connection is safe for a password. That error is final, so it is no
   * SourceError. */
  async #checkPrivacy(): Promise<void> {
    const session = this.#session;
    if (this.#url.startsWith('https:') || allowsCleartext()) return;
    if (session.connecting) {
      await once(session, 'connect', { signal: AbortSignal.timeout(answerMillis) }).catch(
        (error) => {
          throw new SourceError(readableMessage(error));
        },
      );
    }
    if (session.destroyed) throw new SourceError(connectionLost);
    if (!staysOnThisHost(session.socket)) throw cleartextError(this.#url, 'use https');
  }

  async logIn(user: NonNullable<SourceAddress['user']>): Promise<void> {
    await this.#checkPrivacy();
    const types = [AuthenticateRequest, AuthenticateResponse] as const;
    this.#token = { token: (await this.#call('Auth/Authenticate', types, user)).token };
  }

  /** The id of etcd's cluster, and its newest revision. */
  async head(): Promise<{ readonly cluster: unknown; readonly revision: number }> {
    const { header } = await this.#range({ key: firstKey });
    return { cluster: header?.cluster_id, revision: header?.revision ?? 0 };
  }

  /** Reads at most `limit` keys at a revision, beginning at `key`. The result also counts all keys
   * from `key` on. */
  async page(key: Uint8Array, revision: number, limit: number) {
    const page = await this.#range({ key, range_end: firstKey, revision, limit });
    return { ...page, kvs: page.kvs.map(sourceKey) };
  }

  async leases(): Promise<readonly LeaseId[]> {
    const types = [kv.Empty, lease.LeaseLeasesResponse] as const;
    const { leases } = await this.#call('Lease/LeaseLeases', types, {});
    return leases.map(({ ID }) => leaseIdOf64(ID));
  }

  /** The time to live that a lease was granted with, seconds; 0 if the lease has ended. */
  async leaseSeconds(ID: LeaseId): Promise<number> {
    const types = [lease.LeaseTimeToLiveRequest, lease.LeaseTimeToLiveResponse] as const;
    return (await this.#call('Lease/LeaseTimeToLive', types, { ID })).grantedTTL;
  }

  /** Watches all keys.
   * @returns a function that waits for the next changes, which are always whole revisions. */
  watch(start_revision: number): () => Promise<readonly SourceKey[]> {
    const types = [kv.WatchRequest, kv.WatchResponse] as const;
    const create_request = { key: firstKey, range_end: firstKey, start_revision };
    const next = this.#open('Watch/Watch', types, { create_request });
    return async () => {
      const answers = await next();
      const end = answers.find(({ canceled }) => canceled);
      if (end !== undefined) {
        throw new SourceError(end.compact_revision > 0 ? compacted : end.cancel_reason);
      }
      return answers.flatMap(({ events }) =>
        events.flatMap((event) => event.kv ?? []).map(sourceKey),
      );
    };
  }

  #range(request: Writable<kv.RangeRequest>) {
    return this.#call('KV/Range', [kv.RangeRequest, kv.RangeResponse], request);
  }

  async #call<Q, R>(
    method: string,
    types: readonly [MessageType<Q>, MessageType<R>],
    request: Writable<Q>,
  ): Promise<R> {
    const next = this.#open(method, types, request);
    const [answer] = await next();
    // Read once more, because Node keeps a stream in memory until it is read to its end.
    await next().catch(() => undefined);
    return answer as R;
  }

  /** Starts a gRPC call with one request.
   * @returns a function that waits for one or more responses. */
  #open<Q, R>(
    method: string,
    [requestType, answerType]: readonly [MessageType<Q>, MessageType<R>],
    request: Writable<Q>,
  ): () => Promise<readonly R[]> {
    if (this.#session.closed || this.#session.destroyed) throw new SourceError(connectionLost);
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': `/etcdserverpb.${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...this.#token,
    });
    const bytes = encode(requestType, request);
    const framed = Buffer.concat([prefixOf(bytes.length), bytes]);
    const answers = answersOf(stream);
    // The request stream of a watch stays open, because a proxy would end the watch when its
    // requests end.
    if (method === 'Watch/Watch') stream.write(framed);
    else stream.end(framed);
    return async () => {
      const late = new Error(`no answer within ${answerMillis / 1000} s`);
      const timer = setTimeout(() => stream.destroy(late), answerMillis);
      try {
        return (await answers()).map((bytes) => decode(answerType, bytes));
      } catch (error) {
        const { cause } = error as Error;
        throw new SourceError(readableMessage(cause instanceof Error ? cause : (error as Error)));
      } finally {
        clearTimeout(timer);
      }
    };
  }
}

function sourceKey(pair: kv.KeyValue): SourceKey {
  return { ...pair, lease: leaseIdOf64(pair.lease) };
}

const connectionLost = 'the connection was closed';

/** Splits a response stream into gRPC messages. Flow control stops etcd while nobody reads.
 * @returns a function that waits for one or more messages. */
function answersOf(stream: http2.ClientHttp2Stream): () => Promise<readonly Uint8Array[]> {
  let why = connectionLost;
  for (const event of ['response', 'trailers']) {
    stream.on(event, (headers: http2.IncomingHttpHeaders) => {
      why = String(headers['grpc-message'] || why);
    });
  }
  // Errors of the stream are reported by its iterator. Without a listener, an error could crash the
  // process.
  stream.on('error', () => undefined);
  const chunks: AsyncIterator<Buffer> = stream[Symbol.asyncIterator]();
  const splitter = new MessageSplitter();
  return async () => {
    for (;;) {
      const chunk = await chunks.next();
      if (chunk.done === true) throw new Error(why);
      const messages = splitter.add(chunk.value);
      if (messages.length > 0) return messages;
    }
  };
}
