/**
 * A real Kubernetes API judges the manifests, and tells servers that stop whether they have to
 * leave. It needs kubectl, kube-apiserver and etcd, and runs no container.
 *
 * Usage: node --import tsx test/deploy/kubernetes.ts
 */

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { freePort } from '../process/free-port.js';

// Where bin/install-tools.sh puts them.
process.env['PATH'] += `:${process.env['TOOLS'] ?? join(tmpdir(), 'quorate-tools')}/bin`;

const tools = { kubectl: 'version --client', 'kube-apiserver': '--version', etcd: '--version' };
const startMillisMax = 120_000;

/** Replicas wanted, the server that stops, and what it calls. */
const stops = [
  [4, 'quorate-3', 'quorate members drain quorate-3 --timeout 30\n'],
  [3, 'quorate-3', 'quorate members leave quorate-3\n'],
  [3, 'quorate-2', 'quorate members drain quorate-2 --timeout 30\n'],
  [0, 'quorate-0', ''],
] as const;

const missing = Object.entries(tools).filter(([tool, words]) => {
  return spawnSync(tool, words.split(' ')).status !== 0;
});
if (missing.length > 0) {
  console.error(
    `${missing.map(([tool]) => tool).join(', ')} missing (bin/install-tools.sh compat)`,
  );
  process.exit(1);
}

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-kubernetes-'));
const running: ChildProcess[] = [];
try {
  const [client, peer, api] = [await freePort(), await freePort(), await freePort()];
  const store = `http://127.0.0.1:${client}`;
  start('etcd', {
    'data-dir': join(directory, 'etcd'),
    'listen-client-urls': store,
    'advertise-client-urls': store,
    'listen-peer-urls': `http://127.0.0.1:${peer}`,
  });
  const key = join(directory, 'accounts.key');
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  fs.writeFileSync(key, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const tokens = join(directory, 'tokens.csv');
  fs.writeFileSync(tokens, 'token,admin,1,system:masters\n');
  start('kube-apiserver', {
    'etcd-servers': store,
    'cert-dir': join(directory, 'certificates'),
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'secure-port': `${api}`,
    'service-cluster-ip-range': '10.96.0.0/16',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': key,
    'service-account-signing-key-file': key,
    'token-auth-file': tokens,
  });
  const server = `--server=https://127.0.0.1:${api}`;
  const access = [server, '--insecure-skip-tls-verify', '--token=token'];
  const giveUpAt = Date.now() + startMillisMax;
  while (spawnSync('kubectl', [...access, 'get', 'namespace', 'default']).status !== 0) {
    if (Date.now() > giveUpAt) throw new Error(`no answer: ${log('kube-apiserver')}`);
    await pause(500);
  }
  const manifests = ['--validate=strict', '--kustomize', 'docs/deploy/kubernetes'];
  execFileSync('kubectl', [...access, 'apply', ...manifests], { stdio: 'inherit' });
  const account = join(directory, 'serviceaccount');
  fs.mkdirSync(account);
  fs.copyFileSync(join(directory, 'certificates/apiserver.crt'), join(account, 'ca.crt'));
  fs.writeFileSync(join(account, 'namespace'), 'default');
  const token = execFileSync('kubectl', [...access, 'create', 'token', 'quorate']);
  fs.writeFileSync(join(account, 'token'), token.toString().trim());
  for (const [replicas, id, expected] of stops) {
    const scaling = ['scale', 'statefulset', 'quorate', `--replicas=${replicas}`];
    execFileSync('kubectl', [...access, ...scaling]);
    assert.is(stop(id, api), expected, `${id} of ${replicas}`);
  }
  console.log('servers leave when the set is scaled down, and are drained before a restart');
} finally {
  for (const child of running.reverse()) {
    if (child.kill()) await once(child, 'exit');
  }
  fs.rmSync(directory, { recursive: true });
}

function start(tool: string, flags: Readonly<Record<string, string>>): void {
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const output = fs.openSync(join(directory, `${tool}.log`), 'w');
  running.push(spawn(tool, words, { stdio: ['ignore', output, output] }));
}

/** Runs what a pod runs before it stops, where the files of the pod are. @returns its output */
function stop(id: string, port: number): string {
  const script = `
    mount -t tmpfs none /run && mkdir -p /run/secrets/kubernetes.io
    cp -r ${directory}/serviceaccount /run/secrets/kubernetes.io
    PATH=${directory}:$PATH '${process.execPath}' docs/deploy/kubernetes/before-stop.mjs`;
  fs.mkdirSync(join(directory, 'server'), { recursive: true });
  fs.rmSync(join(directory, 'drained'), { force: true });
  const status = { members: [{ memberId: 1, drained: false }], self: { memberId: 1 } };
  const command = `#!/bin/sh
    if [ "$1" = status ]; then echo '${JSON.stringify(status)}'; else echo quorate "$@"; fi`;
  fs.writeFileSync(join(directory, 'quorate'), command, { mode: 0o755 });
  const pod = {
    QUORATE_ID: id,
    QUORATE_DATA: join(directory, 'server'),
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: `${port}`,
  };
  const options = { env: { ...process.env, ...pod }, encoding: 'utf8' } as const;
  return execFileSync('unshare', ['--mount', 'sh', '-ec', script], options);
}

function log(tool: string): string {
  return fs.readFileSync(join(directory, `${tool}.log`), 'utf8').slice(-2000);
}
