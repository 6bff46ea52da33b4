/**
 * The client's end of a Batch for tests: it sends single calls, and keeps all that comes back.
 */

import type { ClientStream } from '../../../src/core/transport/transport.ts';
import { type Decoded, encode, type Writable } from '../../../src/core/wire/protobuf.ts';
import * as v1 from '../../../src/proto/generated/quorate/v1/quorate.ts';
import {
  type ApiMethod,
  batchResponseOf,
  methods,
  responseOf,
} from '../../../src/service/proto/client/api.ts';
import type { Message } from './grpc-client.ts';

export type BatchCall = Writable<v1.BatchCall>;

type Name = keyof typeof methods;
type RequestOf<N extends Name> = Writable<ReturnType<(typeof methods)[N]['requestType']['decode']>>;

/** Makes a call. Unless `more` says otherwise, it has credit for all its responses. */
export function call<N extends Name>(
  id: number,
  name: N,
  request?: RequestOf<N>,
  more: BatchCall = {},
): BatchCall {
  const { name: method, requestType } = methods[name] as unknown as ApiMethod<object>;
  return { id, method, request: encode(requestType, request ?? {}), credit: 1e9, ...more };
}

/** A result for one call. */
export interface Result extends Omit<Decoded<v1.BatchResult>, 'response' | 'otherIds'> {
  /** Null after an error or a skip. */
  readonly response: Message;
}

const responseTypes = new Map(
  Object.values(methods).map(({ name, responseType }) => [name as string, responseType as never]),
);

export class BatchLine {
  readonly results: Result[] = [];
  readonly goAways: Decoded<v1.BatchResponse_GoAway>[] = [];
  /** Results as they were sent. One may be for several calls. */
  sentResults = 0;
  /** The last log entry that it may have seen the effect of. */
  shownIndex = 0;
  isClosed = false;
  readonly closed: Promise<string>;
  readonly #stream: ClientStream;
  readonly #methods = new Map<number, string>();
  readonly #waiting = new Map<number, (result: Result) => void>();

  constructor(stream: ClientStream) {
    this.#stream = stream;
    stream.onFrames((frames) => {
      for (const frame of frames) this.#take(batchResponseOf(frame));
    });
    this.closed = new Promise((resolve) => {
      stream.onClose((reason) => {
        this.isClosed = true;
        resolve(reason);
      });
    });
  }

  post(message: Writable<v1.BatchRequest>): void {
    for (const { id = 0, method } of message.calls ?? []) if (method) this.#methods.set(id, method);
    this.#stream.send([encode(v1.BatchRequest, { clientId: this.#stream.clientId, ...message })]);
  }

  say(...calls: BatchCall[]): void {
    this.post({ calls });
  }

  /** Makes a call with an id of its own. @returns its first result */
  ask(one: BatchCall): Promise<Result> {
    const id = this.#methods.size + 1;
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, resolve);
      void this.closed.then((reason) => reject(new Error(reason)));
      this.say({ ...one, id });
    });
  }

  /** The codes of all errors, by id. */
  errors(): [number, string][] {
    return this.results.flatMap(({ id, error }) => (error ? [[id, error.code]] : []));
  }

  /** The positions of all records that it has got. */
  seqs(): number[] {
    return this.results.flatMap(({ response }) => (response?.records ?? []).map(seqOf));
  }

  #take({ results, shownIndex, goAway }: Decoded<v1.BatchResponse>): void {
    this.shownIndex = shownIndex || this.shownIndex;
    this.sentResults += results.length;
    if (goAway !== null) this.goAways.push(goAway);
    for (const { otherIds, response: bytes, ...rest } of results) {
      for (const id of [rest.id, ...otherIds]) {
        const type = responseTypes.get(this.#methods.get(id) ?? '') as never;
        const response = rest.error || rest.isSkipped ? null : responseOf(type, bytes);
        this.results.push({ ...rest, id, response });
        this.#waiting.get(id)?.({ ...rest, id, response });
      }
    }
  }
}

const seqOf = ({ seq }: v1.Record): number => seq;
