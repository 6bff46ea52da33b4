/**
 * What the console's queries and actions work with, and how they call the replica.
 */

import type { Clock } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Outcome, ReplicaApi, StateView } from '../../replica/api.js';
import type { OperatorReply, OperatorRequest } from '../../wire/client/client-messages.js';
import type { Args } from './args.js';
import type { LoadHistory } from './load-history.js';
import type { Queries } from './messages.js';
import type { Timeline } from './timeline.js';

/** What an answer may depend on. */
export interface Context {
  readonly replica: ReplicaApi;
  readonly clock: Clock;
  readonly timeline: Timeline;
  readonly load: LoadHistory;
  readonly mayWrite: boolean;
  readonly isOnThisHost: boolean;
  /** The user has proved to be an operator. */
  readonly isSignedIn: boolean;
}

/** How a query is answered. */
export interface Query<Answer> {
  /** It shows no data of clients. */
  readonly isAboutServers?: true;
  /** The answer changes only if this does. @default it may change at any time */
  readonly stamp?: (context: Context) => unknown;
  /** Its work comes in slices, and it rests this many times as long after them. @default 0 */
  readonly restFactor?: number;
  /** @throws QuorateError */
  answer(args: Args, context: Context): Answer | Promise<Answer>;
}

/** The answers to some of the queries. */
export type Answers<Name extends keyof Queries> = {
  readonly [One in Name]: Query<Queries[One][1]>;
};

/** Makes a call of the replica. Rejects with its error. */
export function outcomeOf<T>(call: (answer: (outcome: Outcome<T>) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    call((outcome) => {
      if (outcome.ok) resolve(outcome.value);
      else reject(new QuorateError(outcome.error.code, outcome.error.message));
    });
  });
}

/** Makes an operator's request, whose reply has this type. */
export async function operate<Type extends OperatorReply['type']>(
  replica: Pick<ReplicaApi, 'operate'>,
  request: OperatorRequest,
  _type: Type,
): Promise<Extract<OperatorReply, { type: Type }>> {
  const reply = await outcomeOf<OperatorReply>((answer) => replica.operate(request, answer));
  return reply as Extract<OperatorReply, { type: Type }>;
}

/** The state that this server has applied. Do not keep it over a pause. @throws NOT_MEMBER */
export function storedOf({ replica }: Context): StateView {
  const stored = replica.state;
  if (stored === null) throw new QuorateError('NOT_MEMBER', replica.noLeader().message);
  return stored;
}

/** Bytes as a text with one character for each. It is a copy. */
export function charsOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}
