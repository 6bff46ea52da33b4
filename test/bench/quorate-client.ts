/**
 * The client of Quorate for loads: the built client library, as a program would use it.
 */

import type { Client } from '../../src/client/client.js';
import type { ConnectOptions } from '../../src/client/options.js';
import { type ClientOptions, directoryKey, type LoadClient } from './load-client.js';

interface Library {
  connect(options: ConnectOptions): Promise<Client>;
}

const built = new URL('../../dist/index.js', import.meta.url).href;

/** The secret of the benchmarks' clusters, because deployed ones have one. It protects nothing:
 * they listen only on loopback or in network namespaces. */
export const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${'be'.repeat(32)}\n`;

/** `connect` of the built library, with that secret. */
export async function connectBuilt(options: ConnectOptions): Promise<Client> {
  return ((await import(built)) as Library).connect({ ...options, secret });
}

/** Connects to the leader, or to the first target. */
export async function connectQuorate(options: ClientOptions): Promise<LoadClient> {
  const { targets, isTied, groupRecordsMax, timeoutMillis = 15_000 } = options;
  const client = await connectBuilt({
    targets: isTied ? targets.slice(0, 1) : targets,
    preferLeader: !isTied,
    timeoutMillis,
    ...(groupRecordsMax === null ? {} : { groupRecordsMax }),
  });
  return {
    append: (value) => client.append(value),
    appendBatch: (values) => client.appendBatch(values),
    put: (key, value) => client.put(`key ${key}`, value),
    get: async (key, isLinearizable) => {
      const consistency = isLinearizable ? 'linearizable' : 'stale';
      return (await client.get(`key ${key}`, { consistency }))?.value.length ?? 0;
    },
    lock: async (name) => (await client.lock(name)).signal,
    directory: {
      put: (key, value) => client.put(directoryKey(key), value),
      putAll: (keys, value) =>
        client.txn({ do: keys.map((key) => ({ put: directoryKey(key), value })) }),
      clear: () => client.delete({ prefix: '/directory/' }, { timeoutMillis: 120_000 }),
    },
    close: () => client.close(),
  };
}
