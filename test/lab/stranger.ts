/**
 * What a host that was given nothing gets from a server, by each protocol.
 *
 * Usage: node test/lab/stranger.ts HOST PORT METRICS_PORT. It prints one line of JSON,
 * with the answer to each request.
 */

import { connect } from '../../src/service/client/connect.ts';
import { connectEtcd } from '../bench/peers/etcd-client.ts';
import { connectZooKeeper } from '../bench/peers/zookeeper-client.ts';
import { within } from '../support/process/servers.ts';

const [host, port, metricsPort] = process.argv.slice(2);
const targets = [`${host}:${port}`];
const peer = { targets, isTied: true, groupRecordsMax: null, closed: () => {} };

async function page(url: string, body?: string): Promise<string> {
  const response = await fetch(url, body === undefined ? {} : { method: 'POST', body });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

const requests: Record<string, () => Promise<unknown>> = {
  library: async () => (await connect({ targets, open: true })).read({ limit: 1 }),
  json: () => page(`http://${host}:${port}/v1/read`, '{}'),
  status: () => page(`http://${host}:${port}/v1/status`, '{}'),
  etcd: async () => (await connectEtcd(peer)).put(1, new Uint8Array(1)),
  etcdJson: () => page(`http://${host}:${port}/v3/kv/range`, '{"key":"AA==","range_end":"AA=="}'),
  zooKeeper: async () => (await connectZooKeeper(peer)).put(1, new Uint8Array(1)),
  metricsStatus: () => page(`http://${host}:${metricsPort}/status`),
  probe: () => page(`http://${host}:${metricsPort}/livez`),
};

const answers = await Promise.all(
  Object.entries(requests).map(async ([name, request]) => {
    const answer = await within(15_000, name, request()).then(() => 'served', String);
    return [name, answer];
  }),
);
process.stdout.write(`${JSON.stringify(Object.fromEntries(answers))}\n`, () => process.exit(0));
