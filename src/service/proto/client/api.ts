/**
 * What every client of `quorate.v1` in this program needs: the methods with their types, and the
 * conversion of messages that differ from our own types.
 */

import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import {
  type Decoded,
  decode,
  decodeCopying,
  encode,
  type MessageType,
  ProtobufError,
  type Writable,
} from '../../../core/wire/protobuf.ts';
import * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import type { ClusterStatus, ObservedStatus, Verdict } from './client-messages.ts';

/** The generated definitions of the methods of `quorate.v1`, by method name. */
export const methods = v1.QuorateDefinition.methods;

/** The name of a gRPC method, and the codecs of its request and response. */
export interface ApiMethod<Request = never, Response = unknown> {
  readonly name: string;
  readonly requestType: MessageType<Request>;
  readonly responseType: MessageType<Response>;
}

/** A call whose request is encoded, so that later changes of its arguments have no effect. */
export interface EncodedCall {
  readonly method: string;
  readonly request: Uint8Array;
  readonly responseType: MessageType;
}

/** Encodes the request of a call, and pairs it with its method's name and response type. */
export function callOf<Request>(
  { name, requestType, responseType }: ApiMethod<Request>,
  request: NoInfer<Writable<Request>>,
): EncodedCall {
  return { method: name, request: encode(requestType, request), responseType };
}

/** Decodes a response. @throws ProtobufError */
export function responseOf<Response>(type: MessageType<Response>, bytes: Uint8Array) {
  return decodeCopying(type, bytes) as Decoded<Response>;
}

/** Decodes a message of Batch. Its responses are views of the input. @throws ProtobufError */
export function batchResponseOf(bytes: Uint8Array): Decoded<v1.BatchResponse> {
  return decode(v1.BatchResponse, bytes) as Decoded<v1.BatchResponse>;
}

/** Converts the error message in a result of Batch to our own type, which omits unset fields. */
export function errorOf(error: Decoded<v1.Error>): ErrorInfo {
  const { code, message, expected, retryAfterMillis, leader } = error;
  return {
    code: code as ErrorCode,
    message,
    ...(expected !== null && { expected }),
    ...(retryAfterMillis !== null && { retryAfterMillis }),
    ...(leader !== null && { leader }),
  };
}

/** Converts a response of Status to `ClusterStatus`. The optional fields that the server does not
 * report are missing, not null.
 * @throws ProtobufError if the response does not describe its server, or has no verdict */
export function statusOf({ verdict, ...response }: Decoded<v1.StatusResponse>): ClusterStatus {
  const { backup, differingSettings, waitingForSpace, missingLinks, evictedIds, self, ...rest } =
    response;
  if (self === null) throw new ProtobufError('the status does not describe its server');
  if (verdict === null) throw new ProtobufError('the status has no verdict');
  const { run, open, certificates, ...always } = self;
  const reported = {
    ...(run !== null && { run }),
    ...(open !== null && { open }),
    ...(certificates.length > 0 && { certificates }),
  };
  const optional = {
    ...(backup && { backup }),
    ...(differingSettings && { differingSettings }),
    ...(waitingForSpace && { waitingForSpace }),
    ...(missingLinks && { missingLinks }),
    ...(evictedIds.length > 0 && { evictedIds }),
  };
  const status = { ...rest, ...optional, self: { ...always, ...reported } } as ObservedStatus;
  return { ...status, verdict: verdict as Verdict };
}
