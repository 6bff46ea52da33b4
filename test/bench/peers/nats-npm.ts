/**
 * NATS's own client for Node.js, as a client for loads, and to manage a cluster.
 */

import { type ClusterInfo, jetstream, jetstreamManager } from '@nats-io/jetstream';
import { Kvm } from '@nats-io/kv';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { type ClientOptions, cannotRead, type LoadClient } from '../load-client.ts';
import { bucket, stream } from './nats-client.ts';

/** The default of five seconds would end a load of many clients on a slow machine. */
const patient = { timeout: 30_000 };

/** A connection that stays at this server. @param ca its certificate @default no TLS */
export function connectionTo(address: string, ca?: string): Promise<NatsConnection> {
  const tls = ca === undefined ? null : { ca, handshakeFirst: true };
  return connect({ servers: address, tls, reconnect: false, ignoreClusterUpdates: true });
}

/** The key-value stores. Their package is a release behind the connection's, whose types differ. */
function storesOf(connection: NatsConnection): Kvm {
  return new Kvm(jetstream(connection, patient) as unknown as ConstructorParameters<typeof Kvm>[0]);
}

/** Creates the key-value store and the stream. */
export async function createStreams(connection: NatsConnection, replicas: number) {
  const { streams } = await jetstreamManager(connection);
  await storesOf(connection).create(bucket, { replicas });
  return streams.add({ name: stream, subjects: [stream], num_replicas: replicas });
}

/** The leader and the followers of a stream. */
export async function groupOf(connection: NatsConnection, name: string): Promise<ClusterInfo> {
  const { streams } = await jetstreamManager(connection, { checkAPI: false });
  return (await streams.info(name)).cluster ?? {};
}

/** Connects to the first target. */
export async function connectNatsJs({ targets, ca }: ClientOptions): Promise<LoadClient> {
  const connection = await connectionTo(targets[0] as string, ca);
  const streams = jetstream(connection, patient);
  const store = await storesOf(connection).open(bucket);
  return {
    append: (value) => streams.publish(stream, value),
    put: (key, value) => store.put(`key${key}`, value),
    get: cannotRead,
    close: () => connection.close(),
  };
}
