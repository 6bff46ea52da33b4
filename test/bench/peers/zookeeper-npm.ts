/**
 * node-zookeeper-client, the usual client of ZooKeeper in JavaScript, as a client for loads. It has
 * no option for TLS, and npm's `zookeeper` is built without it. So `net.connect` is replaced by a
 * function that speaks TLS. Import this file only in a load process, which has no other client.
 */

import { once } from 'node:events';
import net from 'node:net';
import { promisify } from 'node:util';
import zookeeper from 'node-zookeeper-client';
import { within } from '../../support/process/servers.ts';
import { type ClientOptions, cannotRead, type LoadClient } from '../load-client.ts';
import { dial } from './turn-socket.ts';
import { createNodes, pathOf } from './zookeeper-client.ts';

const connectMillisMax = 30_000;

/** Connects to the first target. */
export async function connectNodeZooKeeper(options: ClientOptions): Promise<LoadClient> {
  await createNodes(options);
  const connect = ({ host, port }: net.TcpNetConnectOpts) => dial(`${host}:${port}`, options.ca);
  Object.assign(net, { connect });
  const client = zookeeper.createClient(options.targets[0] as string);
  client.connect();
  await within(connectMillisMax, 'a session of ZooKeeper', once(client, 'connected'));
  const setData = promisify<string, Buffer, unknown>(client.setData.bind(client));
  return {
    put: (key, value) =>
      setData(pathOf(key), Buffer.from(value.buffer, value.byteOffset, value.length)),
    // It has no `sync`.
    get: cannotRead,
    close: async () => client.close(),
  };
}
