/**
 * Starts etcd and `quorate etcd` with the same flags, variables and files, as operators and their
 * templates write them. Both must then answer at every URL for clients and metrics.
 */

// time limit: 400 s

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { testWith } from '../../requirements.ts';
import { etcdProgram } from '../../support/etcd/etcd-programs.ts';
import { etcd } from '../../support/etcd/real-etcd.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { Running } from '../../support/process/running.ts';

const test = testWith(etcd);

/** One start. In each text, CLIENT, PEER, ONE and TWO stand for free ports. Flags come after
 * `usual`, and so replace its flags. */
interface Input {
  readonly flags?: string;
  readonly variables?: Readonly<Record<string, string>>;
  /** The configuration file, after the lines of `usualFile`. */
  readonly file?: string;
  /** More URLs at which `/health` must answer. */
  readonly probes?: readonly string[];
}

const client = 'http://127.0.0.1:CLIENT';
const peer = 'http://127.0.0.1:PEER';
const usual = {
  name: 'm1',
  'data-dir': 'data',
  'listen-client-urls': client,
  'advertise-client-urls': client,
  'listen-peer-urls': peer,
  'initial-advertise-peer-urls': peer,
};
const usualFile = Object.entries(usual).map(([name, value]) => `${name}: ${value}\n`);
const anyPeer = 'http://0.0.0.0:PEER';
const metrics = ['http://127.0.0.1:ONE', 'http://127.0.0.2:ONE', 'http://localhost:TWO'];

/** Each row has the starts of one data directory. */
const rows: Readonly<Record<string, readonly Input[]>> = {
  'settings for the first start that change afterwards': [
    { flags: `--initial-cluster m1=${peer} --initial-cluster-token a/b@c` },
    { flags: '--initial-cluster-state existing --initial-cluster-token green' },
    { flags: '--initial-cluster gone=http://127.0.0.1:ONE --name renamed' },
    { flags: '--discovery http://127.0.0.1:ONE/token' },
  ],
  'empty items in lists': [
    { flags: `--initial-cluster ,,m1=${peer}, --host-whitelist 127.0.0.1,` },
  ],
  'the default of initial-cluster, with another name': [
    { flags: '--initial-cluster default=http://localhost:2380 --name etcd@host:1' },
  ],
  'all interfaces as the advertised URL': [
    { flags: `--initial-advertise-peer-urls ${anyPeer} --initial-cluster m1=${anyPeer}` },
  ],
  'several URLs for peers and for metrics': [
    {
      flags: `--listen-peer-urls ${peer},http://127.0.0.2:PEER --listen-metrics-urls ${metrics}`,
      probes: metrics,
    },
  ],
  'numbers beyond our bounds, and Go’s notations': [
    {
      flags: `--quota-backend-bytes -1 --snapshot-count 10_000_000_000 --bcrypt-cost 1
        --max-request-bytes 0x2000000 --auth-token-ttl 999999999 --auto-compaction-retention .5h
        --experimental-watch-progress-notify-interval 5000us --log-level dpanic`,
    },
    { flags: '--auto-compaction-mode revision --auto-compaction-retention 1h' },
  ],
  'variables, also empty ones and those of a Kubernetes service': [
    {
      variables: {
        ...{ ETCD_PORT: 'tcp://10.0.0.1:2379', ETCD_CERT_FILE: '', ETCD_DISCOVERY: '' },
        ...{ ETCD_FORCE_NEW_CLUSTER: 'False', ETCD_CLIENT_CERT_AUTH: '0' },
      },
    },
  ],
  'a file in YAML 1.1': [
    {
      file: `initial-cluster: >-\r\n  m1=${peer},\r\nforce-new-cluster: Off\r\ndiscovery:\r
quota-backend-bytes: 8e+09\r\nsnapshot-count: 1\r\nsnapshot-count: 10_000\r\nlog-outputs: [stderr]\r
peer-transport-security: &off { client-cert-auth: n, auto-tls: no }\r
client-transport-security: { <<: *off }\r\nListen-Metrics-URLs: ${metrics[0]}\r
---\r\nname: [\r\n`,
      probes: metrics.slice(0, 1),
    },
  ],
};

const programs = {
  etcd: [etcdProgram('etcd')],
  quorate: [process.execPath, resolve('bin/quorate.js'), 'etcd'],
};

async function start(program: readonly string[], directory: string, input: Input, ports: object) {
  const filled = (text: string): string =>
    Object.entries(ports).reduce((all, [word, port]) => all.replaceAll(word, port), text);
  writeFileSync(join(directory, 'etcd.yaml'), filled(usualFile.join('') + input.file));
  const flags = Object.entries(usual).map(([name, value]) => `--${name}=${value}`);
  const line = input.file ? '--config-file etcd.yaml' : `${flags.join(' ')} ${input.flags ?? ''}`;
  const words = [...program, ...filled(line).trim().split(/\s+/)];
  const running = new Running(words, directory, { ...process.env, ...input.variables });
  let hasEnded = false;
  void running.ended.then(() => (hasEnded = true));
  try {
    for (const url of [client, ...(input.probes ?? [])].map(filled)) {
      const isHealthy = () =>
        fetch(`${url}/health`)
          .then(({ ok }) => ok)
          .catch(() => false);
      await eventually(`${url} is healthy`, async () => hasEnded || (await isHealthy()));
      assert.not(hasEnded, `${words.join(' ')}\n${running.out.slice(-1500)}`);
    }
  } finally {
    running.end('SIGTERM');
    await running.ended;
  }
}

for (const [subject, inputs] of Object.entries(rows)) {
  for (const [name, program] of Object.entries(programs)) {
    test(`${name} starts with ${subject}`, async () => {
      const directory = mkdtempSync(join(tmpdir(), 'quorate-etcd-inputs-'));
      const [CLIENT, PEER] = [await freePort(), await freePort()];
      const ports = { CLIENT, PEER, ONE: await freePort(), TWO: await freePort() };
      try {
        for (const input of inputs) await start(program, directory, input, ports);
      } finally {
        rmSync(directory, { recursive: true });
      }
    });
  }
}

test.run();
