/**
 * The client of Quorate for loads: the built client library, as a program would use it.
 */

import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Client } from '../../src/service/client/client.ts';
import type { ConnectOptions } from '../../src/service/client/options.ts';
import { type ClientOptions, type Connect, directoryKey, type LoadClient } from './load-client.ts';

interface Library {
  connect(options: ConnectOptions): Promise<Client>;
}

/** This checkout. */
export const ownBuild = fileURLToPath(new URL('../..', import.meta.url));

/** Another built checkout to compare with, from the setting BASELINE; null: none. */
export const baselineBuild = process.env['BASELINE'] ? resolve(process.env['BASELINE']) : null;

/** The secret of the benchmarks' clusters, because deployed ones have one. It protects nothing:
 * they listen only on loopback or in network namespaces. */
export const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${'be'.repeat(32)}\n`;

/** `connect` of the built library, with that secret. */
export async function connectBuilt(options: ConnectOptions, build = ownBuild): Promise<Client> {
  const library = pathToFileURL(resolve(build, 'dist/index.js')).href;
  return ((await import(library)) as Library).connect({ ...options, secret });
}

/** Connects to the leader, or to the first target. */
export const connectQuorate: Connect = (options) => connectWith(ownBuild, options);

/** The same with the library of the baseline. */
export const connectBaseline: Connect = (options) => connectWith(baselineBuild as string, options);

async function connectWith(build: string, options: ClientOptions): Promise<LoadClient> {
  const { targets, isTied, groupRecordsMax, timeoutMillis = 15_000 } = options;
  const client = await connectBuilt(
    {
      targets: isTied ? targets.slice(0, 1) : targets,
      preferLeader: !isTied,
      timeoutMillis,
      ...(groupRecordsMax === null ? {} : { groupRecordsMax }),
    },
    build,
  );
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
