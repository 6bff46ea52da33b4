/**
 * A client that reaches only one server of a cluster in memory. Killing that server cuts it off.
 */

import type { ClientDialer } from '../../../src/core/transport/transport.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import type { MemoryCluster } from './memory-cluster.ts';

export function pinnedClient(cluster: MemoryCluster, address: string, seed: number): Client {
  const dialer: ClientDialer = {
    dial: (to, signal) =>
      to === address ? cluster.dial(to, signal) : Promise.reject(new Error('no route to host')),
    stop: async () => {},
  };
  const settings = resolveOptions({ targets: [address], preferLeader: false });
  return createClient(new ClientCore(settings, { ...cluster.deps(seed), dialer }));
}
