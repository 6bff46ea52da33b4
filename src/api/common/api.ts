/**
 * The interface between the front end for gRPC and JSON, and the APIs that it serves.
 */

import { assert } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import type { KeyResult } from '../../base/data.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Usage } from '../../base/metrics/usage.js';
import type { ClusterStatus } from '../../proto/client/client-messages.js';
import { statusForRemote } from '../../proto/client/remote-view.js';
import type { GrpcError } from '../../proto/grpc/grpc-status.js';
import type { Outcome, ReplicaApi } from '../../replica/api.js';
import type { Reply } from '../../state/commands/commands.js';
import type { Authorizer } from '../auth/authorizer.js';
import type { Call, ClientPath, Service } from '../grpc/methods.js';
import type { LocalState } from './local-state.js';
import type { ServerSession } from './server-session.js';

/** What an API works with. It lasts as long as its replica. */
export interface Backend {
  readonly replica: ReplicaApi;
  /** Executes what the server does itself, without a check of permissions. For the writes of a
   * client, use `sessionOf` (guarded-calls.ts). */
  readonly session: ServerSession;
  readonly local: LocalState;
  readonly authorizer: Authorizer;
  readonly clock: Clock;
}

/** A page for GET requests. A body that is not text is sent as JSON. */
export interface Page {
  readonly status: number;
  readonly body: string | object;
}

/** Services that belong together. */
export interface Api {
  /** By full name, such as `etcdserverpb.KV`. */
  readonly services: Readonly<Record<string, Service>>;
  /** The methods that are served as JSON, by path: `/v3/kv/put` is `etcdserverpb.KV/Put`. */
  readonly jsonPaths: Readonly<Record<string, string>>;
  /** Whether unknown fields in JSON are an error. Otherwise they are ignored. */
  readonly isStrict: boolean;
  /** How much of each of its limits is used. */
  readonly usages?: () => readonly Usage[];
  /** Called before its replica ends, while its calls can still send. */
  readonly leave?: () => void;
  /** `token` is the header `authorization`. */
  readonly pages?: Readonly<
    Record<string, (query: URLSearchParams, client: ClientPath, token: string | undefined) => Page>
  >;
}

/** The status of the cluster, without addresses that would mislead this client. */
export function statusFor(
  replica: ReplicaApi,
  { isOnThisHost }: Pick<ClientPath, 'isOnThisHost'>,
): ClusterStatus {
  return isOnThisHost ? replica.status() : statusForRemote(replica.status());
}

/** For health checks: why a linearizable read here would fail or wait for long; null: it works. */
export function whyNotServing({ replica, local }: Pick<Backend, 'replica' | 'local'>) {
  if (replica.memberId === null || replica.leaderless() !== null) return 'no leader';
  return local.isCatchingUp ? 'this server is catching up' : null;
}

/** Returns a reply or a result with the type of its kind, which must be this one. */
export function replyOf<T extends Reply | KeyResult, K extends T['kind']>(reply: T, kind: K) {
  assert(reply.kind === kind, 'a reply is of the kind of its request');
  return reply as Extract<T, { readonly kind: K }>;
}

/** Makes the `orFail` of an API: it handles an outcome, or ends the call with the API's error. */
export function orFailWith(translate: (error: ErrorInfo) => GrpcError) {
  return <R, T>(call: Call<R>, done: (value: T) => void) =>
    (outcome: Outcome<T>): void => {
      if (outcome.ok) done(outcome.value);
      else call.fail(translate(outcome.error));
    };
}
