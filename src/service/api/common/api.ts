/**
 * The interface between the front end for gRPC and JSON, and the APIs that it serves.
 */

import { assert } from '../../../core/base/assert.ts';
import type { Clock } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { statusForRemote } from '../../../core/wire/status/remote-view.ts';
import type { KeyResult } from '../../model/data.ts';
import { heldBackAlarm } from '../../model/held-back-alarm.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import type { GrpcError } from '../../proto/grpc/grpc-status.ts';
import type { Outcome, ReplicaApi } from '../../serving/api.ts';
import type { Reply } from '../../state/commands/commands.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import type { Call, ClientPath, Service } from '../grpc/methods.ts';
import type { LocalState } from './local-state.ts';
import type { ServerSession } from './server-session.ts';

/** The objects that a client API (etcd's or Quorate's own) uses to serve requests. A backend lasts
 * as long as its replica, the server's copy of the replicated state. */
export interface Backend {
  readonly replica: ReplicaApi;
  /** Executes the writes that the server makes on its own behalf, without a check of permissions.
   * For the writes of a client, use `sessionOf` (guarded-calls.ts). */
  readonly session: ServerSession;
  readonly local: LocalState;
  readonly authorizer: Authorizer;
  readonly clock: Clock;
}

/** The response to an HTTP GET request. A body that is not a string is sent as JSON. */
export interface Page {
  readonly status: number;
  readonly body: string | object;
}

/** One client API, such as etcd's: its gRPC services, their JSON paths, and its HTTP pages. */
export interface Api {
  /** The gRPC services by their full names, such as `etcdserverpb.KV`. */
  readonly services: Readonly<Record<string, Service>>;
  /** The methods that are served as JSON, by path: `/v3/kv/put` is `etcdserverpb.KV/Put`. */
  readonly jsonPaths: Readonly<Record<string, string>>;
  /** Whether unknown fields in JSON are an error. Otherwise they are ignored. */
  readonly isStrict: boolean;
  /** Whether an empty bound of a range in JSON is an error. @default false */
  readonly guardsRanges?: boolean;
  /** Returns how much of each of this API's limits is used, for the metrics. */
  readonly usages?: () => readonly Usage[];
  /** Called before a stop in order (`Front.askToLeave`). */
  readonly askToLeave?: () => Promise<void>;
  /** Called before the replica behind this API stops, while open calls can still send messages. */
  readonly leave?: () => void;
  /** The handlers of HTTP GET requests, by path. `token` is the value of the header
   * `authorization`. */
  readonly pages?: Readonly<
    Record<string, (query: URLSearchParams, client: ClientPath, token: string | undefined) => Page>
  >;
}

/** The status of the cluster for a client. A client on another machine gets no loopback addresses,
 * which would lead it to its own machine.
 * @param seesNames whether the alarm may name streams and groups. @default authentication is off */
export function statusFor(
  replica: ReplicaApi,
  { isOnThisHost }: Pick<ClientPath, 'isOnThisHost'>,
  seesNames = replica.auth?.state.tokenKey == null,
): ClusterStatus {
  const status = isOnThisHost ? replica.status() : statusForRemote(replica.status());
  const hidden = (line: string) =>
    line.includes(heldBackAlarm)
      ? `${line.split(heldBackAlarm)[0]}${heldBackAlarm}: root sees which`
      : line;
  if (seesNames) return status;
  const { self, verdict } = status;
  const findings = verdict.findings.map((one) => ({ ...one, message: hidden(one.message) }));
  const alarm = self.alarm && hidden(self.alarm);
  return { ...status, self: { ...self, alarm }, verdict: { ...verdict, findings } };
}

/** For health checks: why a linearizable read at this server would fail or wait for long. Null:
 * such a read works. */
export function whyNotServing({ replica, local }: Pick<Backend, 'replica' | 'local'>) {
  if (replica.memberId === null || replica.leaderless() !== null) return 'no leader';
  return local.isCatchingUp ? 'this server is catching up' : null;
}

/** Narrows a reply or result of the state machine to the type of `kind`, and asserts that the reply
 * has this kind. */
export function replyOf<T extends Reply | KeyResult, K extends T['kind']>(reply: T, kind: K) {
  assert(reply.kind === kind, 'a reply is of the kind of its request');
  return reply as Extract<T, { readonly kind: K }>;
}

/** Makes the helper `orFail` of an API. The helper returns a callback that passes a successful
 * outcome to `done`, and otherwise ends the call with the error that `translate` makes. */
export function orFailWith(translate: (error: ErrorInfo) => GrpcError) {
  return <R, T>(call: Call<R>, done: (value: T) => void) =>
    (outcome: Outcome<T>): void => {
      if (outcome.ok) done(outcome.value);
      else call.fail(translate(outcome.error));
    };
}
