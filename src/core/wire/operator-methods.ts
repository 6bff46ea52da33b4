/**
 * The methods of `quorate.v1` that a replica executes for operators. Only quorate.proto describes
 * their requests and responses. A server that is not the leader forwards the same messages.
 */

import type { QuorateDefinition } from '../../proto/generated/core/quorate/v1/quorate.ts';
import { nameBytesMax } from '../base/encoding/text-limits.ts';
import type { ErrorInfo } from '../base/errors.ts';
import type { Outcome } from '../base/outcome.ts';
import { isOneLine } from '../base/text/one-line.ts';
import { utf8Length } from '../base/text/utf8.ts';
import type { Decoded } from './protobuf.ts';

/** The methods that only the leader can execute. */
export const leaderMethods = [
  'plan',
  'why',
  'transferLeader',
  'leave',
  'removeMember',
  'drain',
  'undrain',
  'canStop',
] as const;

/** The name of a method that only the leader can execute. */
export type LeaderMethod = (typeof leaderMethods)[number];

/** The name of any method for operators. */
export type OperatorMethod = LeaderMethod | 'history' | 'getPolicy' | 'setPolicy';

type MessageOf<
  Method extends OperatorMethod,
  Side extends 'requestType' | 'responseType',
> = Decoded<ReturnType<QuorateDefinition['methods'][Method][Side]['decode']>>;

/** The request of an operator's method, with the method's name as its `type`. */
export type OperatorRequest<Method extends OperatorMethod = OperatorMethod> = {
  [Each in Method]: { readonly type: Each } & MessageOf<Each, 'requestType'>;
}[Method];

/** The response of an operator's method. */
export type OperatorResponse<Method extends OperatorMethod = OperatorMethod> = {
  [Each in Method]: MessageOf<Each, 'responseType'>;
}[Method];

/** Receives the outcome of an operator's request. */
export type OperatorAnswer<Method extends OperatorMethod> = (
  outcome: Outcome<OperatorResponse<Method>>,
) => void;

/** The most members that one CanStop request may name. */
const stoppedMax = 256;

/** Checks the names of members and zones in an operator's request. They appear in one-line
 * messages, and the request must fit a message to the leader.
 * @returns the error; null: all names are valid */
export function validateNames(request: OperatorRequest): ErrorInfo | null {
  const names = namesIn(request);
  if (request.type === 'canStop' && (names.length === 0 || names.length > stoppedMax)) {
    return { code: 'BAD_REQUEST', message: `give a zone, or 1 to ${stoppedMax} members` };
  }
  const fits = (name: string) => name !== '' && utf8Length(name) <= nameBytesMax && isOneLine(name);
  if (names.every(fits)) return null;
  const message = `the name of a server is one line of 1 to ${nameBytesMax} bytes`;
  return { code: 'BAD_REQUEST', message };
}

function namesIn(request: OperatorRequest): readonly string[] {
  if (request.type === 'transferLeader' && request.name === '') return [];
  if ('name' in request) return [request.name];
  if (request.type !== 'canStop') return [];
  return request.zone === '' ? request.names : [...request.names, request.zone];
}
