/**
 * A client of `quorate.v1` as users make it: gRPC's own library with the published `.proto` file.
 */

import * as grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

/** The definitions in src/proto/schemas/quorate/v1/quorate.proto. */
export const definitions = loadSync('src/proto/schemas/quorate/v1/quorate.proto', {
  keepCase: true,
  longs: Number,
  defaults: true,
});

const service = definitions['quorate.v1.Quorate'] as grpc.ServiceDefinition;

/** A message. Its type is only known from the file. */
// biome-ignore lint/suspicious/noExplicitAny: see above
export type Message = any;

export class GrpcClient {
  /** Sent with each call that has one request. */
  readonly metadata = new grpc.Metadata();
  readonly #client: grpc.Client;

  constructor(address: string, credentials = grpc.credentials.createInsecure()) {
    this.#client = new grpc.Client(address, credentials, { 'grpc.enable_http_proxy': 0 });
  }

  close(): void {
    this.#client.close();
  }

  /** Makes a unary call. @param signal cancels it */
  call(name: string, request: object = {}, signal?: AbortSignal): Promise<Message> {
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        ...method(name),
        request,
        this.metadata,
        (error, response) => {
          if (error === null) resolve(response);
          else reject(error);
        },
      );
      signal?.addEventListener('abort', () => call.cancel());
    });
  }

  /** The error of a call, as text: its status, its code, and what was expected. */
  failure(name: string, request: object): Promise<string> {
    return this.call(name, request).then(() => 'no error', failureText);
  }

  /** Makes a call that answers with many messages. */
  listen(name: string, request: object): grpc.ClientReadableStream<Message> {
    return this.#client.makeServerStreamRequest(...method(name), request, this.metadata);
  }

  /** Makes a call with many requests. */
  pipeline(name = 'AppendPipeline', token?: string): grpc.ClientDuplexStream<object, Message> {
    const metadata = new grpc.Metadata();
    if (token !== undefined) metadata.set('authorization', token);
    return this.#client.makeBidiStreamRequest(...method(name), metadata);
  }
}

/** See `GrpcClient.failure`. */
export function failureText({ code, metadata }: grpc.ServiceError): string {
  return [grpc.status[code], ...metadata.get('error'), ...metadata.get('expected')].join(' ');
}

function method(name: string) {
  const { path, requestSerialize, responseDeserialize } = service[name] as grpc.MethodDefinition<
    object,
    Message
  >;
  return [path, requestSerialize, responseDeserialize] as const;
}
