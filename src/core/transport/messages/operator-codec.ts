/**
 * Encodes an operator's request for its way to the leader, and the leader's response. Both are the
 * messages of their method in quorate.proto.
 */

import { QuorateDefinition } from '../../../proto/generated/core/quorate/v1/quorate.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { unlessThrown } from '../../base/errors.ts';
import {
  type LeaderMethod,
  type OperatorRequest,
  type OperatorResponse,
  validateNames,
} from '../../wire/operator-methods.ts';
import { decode, encode, type MessageType } from '../../wire/protobuf.ts';

const { methods } = QuorateDefinition;

/** Writes an operator's request. Its `type` is left out, because the control message around it
 * names the method. */
export function encodeRequest<Method extends LeaderMethod>(
  request: OperatorRequest<Method>,
): Uint8Array {
  return encode<object>(methods[request.type as Method].requestType, request);
}

/** Reads a request. @throws WireError if it is malformed, or a name in it is not valid */
export function decodeRequest(type: LeaderMethod, bytes: Uint8Array) {
  const fields = decoded(methods[type].requestType, bytes);
  const request = fields && ({ ...fields, type } as OperatorRequest<LeaderMethod>);
  if (request !== null && validateNames(request) === null) return request;
  throw new WireError(`the request ${type} is malformed`);
}

/** Writes a response. */
export function encodeResponse(method: LeaderMethod, response: OperatorResponse): Uint8Array {
  return encode<object>(methods[method].responseType, response);
}

/** Reads a response. @returns null: it is malformed */
export function decodeResponse<Method extends LeaderMethod>(method: Method, bytes: Uint8Array) {
  return decoded(methods[method].responseType, bytes) as OperatorResponse<Method> | null;
}

function decoded(type: MessageType<object>, bytes: Uint8Array): object | null {
  return unlessThrown(() => decode(type, bytes));
}
