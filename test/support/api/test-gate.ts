/**
 * The gate for a front end that a test runs without the one for gRPC, which usually owns it.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import { silentLog as log } from '../../../src/core/base/log.ts';
import { Authorizer } from '../../../src/service/api/auth/authorizer.ts';
import type { LoginOptions } from '../../../src/service/api/auth/logins.ts';
import { LocalState } from '../../../src/service/api/common/local-state.ts';
import { ServerSession } from '../../../src/service/api/common/server-session.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';

/** Makes a gate that sends no request by itself. It cannot check passwords. */
export function testGate(replica: ReplicaApi, clock: Clock): () => Authorizer {
  const session = new ServerSession(replica, clock);
  const local = new LocalState(replica, session, clock);
  const authorizer = new Authorizer({ replica, clock, session, local, log }, {
    newKey: (): Uint8Array => new Uint8Array(32).fill(1),
  } as LoginOptions);
  return () => authorizer;
}
