/**
 * Helm installs and upgrades the chart at a real Kubernetes API. That API judges the objects, and
 * answers the scripts of the pods with the rights that the chart gives them. It needs helm,
 * kubectl, kube-apiserver and etcd, and runs no container.
 *
 * Usage: node test/integration/deploy/kubernetes.ts
 */

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { chartDirectory, helm, render, runHelm } from '../../support/deploy/chart.ts';
import { type Placement, preparePod } from '../../support/deploy/pod.ts';
import { freePort } from '../../support/process/free-port.ts';

// Where bin/install-tools.sh puts them.
process.env['PATH'] += `:${process.env['TOOLS'] ?? join(tmpdir(), 'quorate-tools')}/bin`;

const tools = { kubectl: 'version --client', 'kube-apiserver': '--version', etcd: '--version' };
const startMillisMax = 120_000;

/** Replicas wanted, the server that stops, and what it calls. */
const stops = [
  [4, 'quorate-3', ''],
  [3, 'quorate-3', 'quorate members leave quorate-3\n'],
  [3, 'quorate-2', ''],
  [0, 'quorate-0', ''],
] as const;

const missing = Object.entries(tools).flatMap(([tool, words]) => {
  return spawnSync(tool, words.split(' ')).status === 0 ? [] : [tool];
});
if (!helm.isMet()) missing.push(helm.name);
if (missing.length > 0) {
  console.error(`${missing.join(', ')} missing (bin/install-tools.sh compat)`);
  process.exit(1);
}

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-kubernetes-'));
const account = join(directory, 'serviceaccount');
const running: ChildProcess[] = [];
const api = await freePort();
try {
  await startApi();
  kubectl('create namespace shop');
  kubectl('label namespace shop pod-security.kubernetes.io/enforce=restricted');
  assert.match(release('install', {}), 'create secret generic quorate');
  fs.mkdirSync(account);
  fs.copyFileSync(join(directory, 'certificates/apiserver.crt'), join(account, 'ca.crt'));
  fs.writeFileSync(join(account, 'namespace'), 'shop');
  fs.writeFileSync(join(account, 'token'), kubectl('create token quorate').trim());
  checkScaling();
  checkZones();
  checkUpgrade();
  console.log('the chart installs and upgrades, and its pods leave and know their zones');
} finally {
  for (const child of running.reverse()) {
    if (child.kill()) await once(child, 'exit');
  }
  fs.rmSync(directory, { recursive: true });
}

/** Servers leave when the set is scaled down, and only then. */
function checkScaling(): void {
  const before = statefulSet().spec.template;
  for (const [replicas, name, expected] of stops) {
    release('upgrade', { replicas });
    assert.is(inPod('beforeStop', {}, { name }), expected, `${name} of ${replicas}`);
    assert.equal(statefulSet().spec.template, before, 'no server restarts');
  }
}

/** A pod reads the zone of its node, but only with the ClusterRole. */
function checkZones(): void {
  const values = { zone: { from: 'node' } };
  const nodes = { node1: { 'topology.kubernetes.io/zone': 'eu-west-1a' }, node2: {} };
  for (const [name, labels] of Object.entries(nodes)) {
    kubectl('create --filename=-', { apiVersion: 'v1', kind: 'Node', metadata: { name, labels } });
  }
  assert.throws(() => inPod('start', values, {}), /cannot read the zone of node1.*forbidden/);
  release('upgrade', values);
  assert.is(inPod('start', values, {}), 'quorate start eu-west-1a\n');
  assert.is(inPod('start', values, { node: 'node2' }), 'quorate start\n');
}

/** Other values change no field that Kubernetes keeps fixed, and the pods are allowed to run. */
function checkUpgrade(): void {
  release('upgrade', {
    replicas: 0,
    stoppedServers: [1],
    image: { repository: 'quorate', tag: 'next' },
    commonLabels: { team: 'shop' },
    tls: { existingSecret: 'own', requireClientCert: true },
    backup: {
      to: '/backup',
      existingClaim: 'backups',
      s3: { existingSecret: 's3', region: 'eu-west-1' },
      encryption: { existingSecret: 'key' },
    },
    spread: { nodes: 'required', zones: 'required' },
    tolerations: [{ operator: 'Exists' }],
    monitoring: { dashboard: { enabled: true } },
  });
  kubectl('get pod quorate-stopped-1');
  const { metadata, spec } = statefulSet().spec.template;
  spec.volumes.push({ name: 'data', persistentVolumeClaim: { claimName: 'data-quorate-0' } });
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name: 'quorate-0' }, spec };
  kubectl('create --dry-run=server --filename=-', pod);
  release('upgrade', {});
  assert.is(kubectl('get pods --output=name'), '');
}

async function startApi(): Promise<void> {
  const [client, peer] = [await freePort(), await freePort()];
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
    'authorization-mode': 'RBAC',
  });
  process.env['KUBECONFIG'] = join(directory, 'kubeconfig');
  kubectl(`config set-cluster own --server=https://127.0.0.1:${api} --insecure-skip-tls-verify`);
  kubectl('config set-credentials admin --token=token');
  kubectl('config set-context own --cluster=own --user=admin --namespace=shop');
  kubectl('config use-context own');
  const giveUpAt = Date.now() + startMillisMax;
  while (spawnSync('kubectl', ['get', '--raw=/readyz']).status !== 0) {
    if (Date.now() > giveUpAt) throw new Error(`no answer: ${log('kube-apiserver')}`);
    await pause(500);
  }
}

function kubectl(words: string, object: object = {}): string {
  const input = words.includes('--filename=-') ? JSON.stringify(object) : undefined;
  return execFileSync('kubectl', words.split(' '), { input, encoding: 'utf8' });
}

function statefulSet() {
  return JSON.parse(kubectl('get statefulset quorate --output=json'));
}

/** @returns the notes of the chart */
function release(command: 'install' | 'upgrade', values: object): string {
  return runHelm([command, 'quorate', chartDirectory, '--namespace=shop'], values);
}

function start(tool: string, flags: Readonly<Record<string, string>>): void {
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const output = fs.openSync(join(directory, `${tool}.log`), 'w');
  running.push(spawn(tool, words, { stdio: ['ignore', output, output] }));
}

/** Runs a script of a new pod, with the files of its service account. @returns its output */
function inPod(
  script: 'start' | 'beforeStop',
  values: object,
  placement: Omit<Placement, 'directory'>,
): string {
  const volume = fs.mkdtempSync(join(directory, 'pod-'));
  fs.mkdirSync(join(volume, 'server'));
  const program = `#!/bin/sh
    echo quorate "$@" $QUORATE_ZONE`;
  fs.writeFileSync(join(volume, 'quorate'), program, { mode: 0o755 });
  const pod = preparePod(render(values), { ...placement, directory: volume });
  const mount = `
    mount -t tmpfs none /run && mkdir -p /run/secrets/kubernetes.io
    cp -r "$0" /run/secrets/kubernetes.io
    exec "$@"`;
  const words = ['--mount', 'sh', '-ec', mount, account, ...pod[script]];
  const env = {
    ...pod.env,
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: `${api}`,
  };
  return execFileSync('unshare', words, { env, encoding: 'utf8', stdio: 'pipe' });
}

function log(tool: string): string {
  return fs.readFileSync(join(directory, `${tool}.log`), 'utf8').slice(-2000);
}
