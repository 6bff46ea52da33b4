/**
 * The client of Quorate for loads: the built client library, as a program would use it.
 */

import type { Client } from '../../src/client/client.js';
import type { ConnectOptions } from '../../src/client/options.js';
import type { ClientOptions, LoadClient } from './load-client.js';
import { connectEtcd } from './peers/etcd-client.js';
import { connectZooKeeper } from './peers/zookeeper-client.js';

/** With `API=etcd` or `API=zookeeper`, Quorate gets the same client as that system. Processes of
 * loads inherit this. */
export const api = process.env['API'] || 'native';

interface Library {
  connect(options: ConnectOptions): Promise<Client>;
}

const built = new URL('../../dist/index.js', import.meta.url).href;

/** Connects to the leader, or to the first target. */
export async function connectQuorate(options: ClientOptions): Promise<LoadClient> {
  if (api === 'etcd') return connectEtcd(options);
  if (api === 'zookeeper') return connectZooKeeper(options);
  const { targets, isTied, groupRecordsMax } = options;
  const { connect } = (await import(built)) as Library;
  const client = await connect({
    targets: isTied ? targets.slice(0, 1) : targets,
    preferLeader: !isTied,
    timeoutMillis: 15_000,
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
    close: () => client.close(),
  };
}
