/**
 * etcd3, the usual client of etcd for Node.js, as a client for loads.
 */

import { Etcd3 } from 'etcd3';
import { type ClientOptions, type LoadClient, serverName } from '../load-client.ts';

const grpcOptions = {
  'grpc.ssl_target_name_override': serverName,
  // Otherwise all clients of this process would share one connection to each server.
  'grpc.use_local_subchannel_pool': 1,
};

/** Connects to the first target. */
export async function connectEtcd3({ targets, ca }: ClientOptions): Promise<LoadClient> {
  const client = new Etcd3({
    hosts: `${ca === undefined ? 'http' : 'https'}://${targets[0]}`,
    grpcOptions,
    ...(ca !== undefined && { credentials: { rootCertificate: Buffer.from(ca) } }),
  });
  const get: LoadClient['get'] = async (key, isLinearizable) =>
    (await client.get(`key ${key}`).serializable(!isLinearizable).buffer())?.length ?? 0;
  // The first call makes the connection.
  await get(0, false);
  return {
    put: (key, value) =>
      client
        .put(`key ${key}`)
        .value(Buffer.from(value.buffer, value.byteOffset, value.length))
        .exec(),
    get,
    close: async () => client.close(),
  };
}
