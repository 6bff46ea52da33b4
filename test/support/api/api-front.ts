/**
 * Serves `quorate.v1` to clients on a `ClientStream`, for tests without HTTP/2.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import { silentLog } from '../../../src/core/base/log.ts';
import type { Usage } from '../../../src/core/base/metrics/usage.ts';
import type { ClientStream } from '../../../src/core/transport/transport.ts';
import { ClientMemory } from '../../../src/service/api/admission/client-memory.ts';
import type { Authorizer } from '../../../src/service/api/auth/authorizer.ts';
import type { Api } from '../../../src/service/api/common/api.ts';
import type { Front } from '../../../src/service/api/common/front.ts';
import { ServerSession } from '../../../src/service/api/common/server-session.ts';
import type { ClientPath } from '../../../src/service/api/grpc/methods.ts';
import { serveStream } from '../../../src/service/api/quorate/batch/local-transport.ts';
import { type QuorateOptions, quorateApi } from '../../../src/service/api/quorate/quorate-api.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';

/** A client with the secret. */
export const rootClient: ClientPath = { isOnThisHost: true, usesTls: true, isRoot: true };

export class ApiFront implements Front {
  readonly memory: ClientMemory;
  readonly #options: Partial<QuorateOptions>;
  readonly #clock: Clock;
  readonly #authorizer: () => Authorizer | null;
  #apis: readonly Api[] = [];
  #stop = (): void => undefined;

  constructor(options: Partial<QuorateOptions>, clock: Clock, authorizer: () => Authorizer | null) {
    this.#options = options;
    this.#clock = clock;
    this.#authorizer = authorizer;
    this.memory = new ClientMemory(clock);
  }

  get apis(): readonly Api[] {
    return this.#apis;
  }

  get clients(): number {
    return this.usages().find(({ name }) => name === 'client-streams')?.used ?? 0;
  }

  usages(): readonly Usage[] {
    return this.#apis.flatMap((api) => api.usages?.() ?? []);
  }

  serve(replica: ReplicaApi): void {
    const [clock, authorizer] = [this.#clock, this.#authorizer() as Authorizer];
    this.memory.replica = replica;
    const session = new ServerSession(replica, clock);
    const backend = { replica, clock, session, authorizer, local: authorizer.local };
    this.#apis = [quorateApi(backend, { log: silentLog, ...this.#options })];
    this.#stop = () => session.stop();
  }

  askToLeave(): Promise<unknown> {
    return Promise.all(this.#apis.map((api) => api.askToLeave?.()));
  }

  leave(): void {
    for (const api of this.#apis) api.leave?.();
    this.#apis = [];
    this.#stop();
  }

  accept(stream: ClientStream, client = rootClient): void {
    const account = this.memory.open(() => stream.close());
    // An exception must fail the test, and not only end the connection.
    account.guard = (work) => work();
    serveStream(this.#apis, stream, { client, account });
  }
}
