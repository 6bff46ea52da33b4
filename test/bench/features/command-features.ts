/**
 * Features of the command `quorate`, beside the peers' commands. The large ones work on 100,000
 * keys with 100 MB of JSON documents, which were written in no order.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { CompactionRequest } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { etcdProgram } from '../../support/etcd/etcd-programs.ts';
import { freePort } from '../../support/process/free-port.ts';
import { lookFor, PeerProgram } from '../peers/cluster.ts';
import { connectEtcd } from '../peers/etcd-client.ts';
import { putAll, revisionAt } from './etcd-features.ts';
import { type Feature, perCall, type Site, type Timing, timed, times } from './site.ts';

const largeKeys = 100_000;
const zkCli = '/usr/share/zookeeper/bin/zkCli.sh';

/** A key of the large data, with a value of 100 to 1,900 bytes. */
function pairOf(prefix: string, n: number): { readonly key: string; readonly value: string } {
  const hash = createHash('shake256', { outputLength: 50 + ((n * 7919) % 1350) }).update(`${n}`);
  const text = hash.digest('base64url');
  const value = JSON.stringify({ n, kind: 'document', text });
  return { key: `${prefix}/${text.slice(0, 2)}/${text.slice(2, 20)}`, value };
}

function* asPuts(pairs: Iterable<ReturnType<typeof pairOf>>) {
  for (const { key, value } of pairs) yield { key: Buffer.from(key), value: Buffer.from(value) };
}

async function filled(site: Site): Promise<void> {
  await putAll(site, asPuts(times(largeKeys, (n) => pairOf('large', n))));
}

/** Times one run of `work`, after what it needs, which another feature may have done already. */
function large(
  work: (site: Site) => Promise<unknown>,
  needs: (site: Site) => Promise<unknown> = filled,
): Timing {
  return async (site) => {
    await site.once(needs);
    return timed(() => work(site));
  };
}

/** A small command, which both programs spell alike. */
function small(id: string, ...words: readonly string[]): Feature {
  return {
    id,
    name: `\`quorate ${words.join(' ')}\`, beside etcdctl`,
    own: (site) => perCall(() => site.quorate(...words)),
    etcd: (site) => perCall(() => site.etcdctl(...words)),
  };
}

const saved = large((site) => site.quorate('snapshot', 'save', 'own.backup'));
const savedByEtcdctl = large((site) => site.etcdctl('snapshot', 'save', 'etcd.db'));

/** Starts a restored server, and waits until it answers a linearizable read. */
async function served(site: Site, address: string, command: readonly string[]): Promise<void> {
  const server = new PeerProgram(site.directory, command);
  server.start();
  try {
    await lookFor('the restored server', async () => {
      const options = { targets: [address], isTied: true, groupRecordsMax: null, closed() {} };
      const client = await connectEtcd(options);
      return client.get(0, true).finally(() => client.close());
    });
  } finally {
    await server.end('SIGKILL');
  }
}

const restored = (file: string) => async (site: Site) => {
  const [address, place] = [`127.0.0.1:${await freePort()}`, ['--id=copy', `--data=${file}.data`]];
  await site.quorate('snapshot', 'restore', file, ...place);
  const flags = [...place, `--listen=${address}`, '--no-mdns', '--leader'];
  await served(site, address, [process.execPath, site.program, 'start', ...flags]);
};

const restoredByEtcd = large(async (site) => {
  const [address, peer] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  await site.run(etcdProgram('etcdutl'), 'snapshot', 'restore', 'etcd.db', '--data-dir=copy');
  const urls = ['listen', 'advertise'].map((flag) => `--${flag}-client-urls=http://${address}`);
  const flags = ['--data-dir=copy', `--listen-peer-urls=http://${peer}`, ...urls];
  await served(site, address, [etcdProgram('etcd'), ...flags]);
}, savedByEtcdctl);

/** Writes the file of an export, which is sorted. */
async function exported(site: Site): Promise<void> {
  const lines = times(largeKeys, (n) => `${JSON.stringify(pairOf('imported', n))}\n`);
  fs.writeFileSync(site.file('keys.jsonl'), lines.sort().join(''));
}

/** etcd has no import. This is what a program would do instead. */
function importedByPuts(site: Site): Promise<void> {
  const lines = fs.readFileSync(site.file('keys.jsonl'), 'utf8').trimEnd().split('\n');
  return putAll(site, asPuts(lines.map((line) => JSON.parse(line))));
}

/** Writes every third key again, so that a read of the past needs the history for these. */
async function rewritten(site: Site): Promise<number> {
  await site.once(filled);
  const revision = await revisionAt(site);
  await putAll(site, asPuts(times(largeKeys / 3, (n) => pairOf('large', 3 * n))));
  return revision;
}

const past = async (site: Site) => `${await site.once(rewritten)}`;

const compacted = large(async (site) => {
  const request = { revision: await revisionAt(site), physical: true };
  await site.call('etcdserverpb.KV/Compact', CompactionRequest, request);
});

const worked: Timing = async (site) => {
  const client = await site.connect();
  await client.appendBatch(times(200, String), { stream: 'work' });
  return timed(() => site.quorate('work', 'work', '--limit=200', '--', 'true'));
};

/** In the order in which they run. */
export const commandFeatures: readonly Feature[] = [
  small('help', 'help'),
  small('put', 'put', 'colour', 'blue'),
  small('get', 'get', 'colour'),
  small('lock', 'lock', 'job', '--', 'true'),
  {
    id: 'zk',
    name: '`quorate zk ls /`, beside zkCli',
    own: (site) => perCall(() => site.quorate('zk', 'ls', '/')),
    zookeeper: (site) => perCall(() => site.run(zkCli, '-server', site.address, 'ls', '/')),
  },
  { id: 'work', name: '`quorate work`, 200 jobs', own: worked },
  {
    id: 'save-etcdctl',
    name: '100 MB: `etcdctl snapshot save`',
    own: savedByEtcdctl,
    etcd: savedByEtcdctl,
  },
  { id: 'save', name: '100 MB: `quorate snapshot save`', own: saved, etcd: savedByEtcdctl },
  {
    id: 'verify',
    name: '100 MB: `quorate snapshot verify`, beside `etcdutl snapshot status`',
    own: large((site) => site.quorate('snapshot', 'verify', 'own.backup'), saved),
    etcd: large(
      (site) => site.run(etcdProgram('etcdutl'), 'snapshot', 'status', 'etcd.db'),
      savedByEtcdctl,
    ),
  },
  {
    id: 'restore',
    name: '100 MB: restore and start',
    own: large(restored('own.backup'), saved),
    etcd: restoredByEtcd,
  },
  {
    id: 'restore-etcd',
    name: "100 MB: the same from etcd's file",
    own: large(restored('etcd.db'), savedByEtcdctl),
    etcd: restoredByEtcd,
  },
  {
    id: 'range',
    name: '100 MB: `quorate range`, beside `etcdctl get --prefix`',
    own: large((site) => site.quorate('range', 'large/')),
    etcd: large((site) => site.etcdctl('get', '--prefix', 'large/')),
  },
  {
    id: 'export',
    name: '100 MB: `quorate export`, beside `etcdctl get -w json`',
    own: large((site) => site.quorate('export', 'large/')),
    etcd: large((site) => site.etcdctl('get', '--prefix', 'large/', '-w', 'json')),
  },
  {
    id: 'export-past',
    name: '100 MB: the same at a revision since which a third has changed',
    own: large(async (site) => site.quorate('export', '--revision', await past(site)), rewritten),
    etcd: large(async (site) => {
      return site.etcdctl('get', '--prefix', '', '-w', 'json', '--rev', await past(site));
    }, rewritten),
  },
  {
    id: 'delete',
    name: '100 MB: `quorate delete --prefix`',
    own: large((site) => site.quorate('delete', '--prefix', 'large/')),
    etcd: large((site) => site.etcdctl('del', '--prefix', 'large/')),
  },
  {
    id: 'import',
    name: "100 MB: `quorate import`, beside a program's transactions of 128 puts",
    own: large((site) => site.quorate('import', 'keys.jsonl'), exported),
    etcd: large(importedByPuts, exported),
  },
  { id: 'compact', name: "100 MB: etcd's Compact, `physical`", own: compacted, etcd: compacted },
];
