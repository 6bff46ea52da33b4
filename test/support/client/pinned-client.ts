/**
 * A client that reaches only one server of a cluster in memory. Killing that server cuts it off.
 */

import { type Client, createClient } from '../../../src/client/client.js';
import { ClientCore } from '../../../src/client/core.js';
import { resolveOptions } from '../../../src/client/options.js';
import type { ClientDialer } from '../../../src/transport/transport.js';
import type { MemoryCluster } from './memory-cluster.js';

export function pinnedClient(cluster: MemoryCluster, address: string, seed: number): Client {
  const dialer: ClientDialer = {
    dial: (to, signal) =>
      to === address ? cluster.dial(to, signal) : Promise.reject(new Error('no route to host')),
    stop: async () => {},
  };
  const settings = resolveOptions({ targets: [address], preferLeader: false });
  return createClient(new ClientCore(settings, { ...cluster.deps(seed), dialer }));
}
