/**
 * Calls that each member answers for itself, such as what its clients do.
 *
 * Invariant: a member that does not answer is named in the result, and delays it by a fixed time at
 * most. The asking server must have checked the permission of its client, because the other members
 * do not check it.
 */

import { WireError } from '../../../../core/base/encoding/wire-error.ts';
import {
  type Decoded,
  decodeCopying,
  encode,
  type MessageType,
  ProtobufError,
  type Writable,
} from '../../../../core/wire/protobuf.ts';
import type { MissingServer } from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { ApiMethod } from '../../../proto/client/api.ts';
import type { Outcome, ReplicaApi } from '../../../serving/api.ts';

/** The responses of all members to one call, and the members that have not answered. */
export interface MemberAnswers<Response> {
  /** The responses. The first is this server's own. */
  readonly answers: readonly Decoded<Response>[];
  readonly missing: readonly MissingServer[];
}

/** Registers `answer` as this server's handler of a call that each member answers for itself.
 * @returns a function that makes the call at all members, including this server */
export function memberCall<Request, Response>(
  replica: ReplicaApi,
  { name, requestType, responseType }: ApiMethod<Request, Response>,
  answer: (request: Decoded<Request>) => NoInfer<Writable<Response>>,
): (request: Writable<Request>) => Promise<MemberAnswers<Response>> {
  const serve = (bytes: Uint8Array): Uint8Array => {
    const request = decoded(requestType, bytes);
    if (request === null) throw new WireError(`the request ${name} is malformed`);
    return encode(responseType, answer(request));
  };
  replica.onMemberRequest(name, serve);
  return async (request) => {
    const bytes = encode(requestType, request);
    const answers = [decoded(responseType, serve(bytes)) as Decoded<Response>];
    const missing: MissingServer[] = [];
    const others = replica.status().members.filter(({ memberId }) => memberId !== replica.memberId);
    const asked = others.map(async ({ memberId, name: server }) => {
      const outcome = await new Promise<Outcome<Uint8Array>>((done) => {
        replica.askMember(memberId, name, bytes, done);
      });
      const response = outcome.ok ? decoded(responseType, outcome.value) : null;
      const reason = outcome.ok ? 'its answer cannot be read' : outcome.error.message;
      if (response === null) missing.push({ server, reason });
      else answers.push(response);
    });
    await Promise.all(asked);
    return { answers, missing: missing.sort((a, b) => a.server.localeCompare(b.server)) };
  };
}

/** Decodes a message of another member. @returns null: the bytes are not a valid message */
function decoded<T>(type: MessageType<T>, bytes: Uint8Array): Decoded<T> | null {
  try {
    return decodeCopying(type, bytes) as Decoded<T>;
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
}
