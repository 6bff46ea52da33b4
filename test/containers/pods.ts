/**
 * The chart with five pods on a real kubelet. Under load, two pods are deleted at once, all restart
 * one after another, and the set is scaled down and up. Then all stop and start again. Exit code 0
 * only if, after each step, each server has every acknowledged record, and no pod has had a crash.
 *
 * Usage: sh test/containers/run.sh pods
 */

import { execFile, execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from '../../src/service/client/client.ts';
import { connect } from '../../src/service/client/connect.ts';
import { play } from '../demo/scene.ts';
import type { Reporter } from '../demo/teller.ts';
import type { Witness } from '../demo/witness.ts';
import { chartDirectory, helmPath, type Manifest } from '../support/deploy/chart.ts';
import { eventually } from '../support/process/eventually.ts';
import { describeBaseImage } from './base-image.ts';
import { Load } from './load.ts';

/** For the volumes and the secret. run.sh removes it. */
const directory = process.argv[2] as string;
const secretFile = join(directory, 'secret.key');

/** Limits for the whole test and for one wait, on two cores that also have other work. */
const millisMax = 2_400_000;
const timeout = '--timeout=10m';

/** With the chart's 500m for each pod, a node with two cores has no room for the fifth. */
const values = 'image.repository=localhost/quorate,image.tag=latest,resources.requests.cpu=100m';

await play(millisMax, async ({ reporter }) => {
  reporter.title('Quorate: five pods in Kubernetes');
  try {
    await run(reporter);
  } catch (error) {
    const logs = 'logs --selector=app.kubernetes.io/name=quorate --prefix --tail=40';
    for (const words of ['get pods', 'events --types=Warning', logs]) {
      reporter.show(await kubectl(words).catch(String));
    }
    throw error;
  }
});

async function run(reporter: Reporter): Promise<void> {
  reporter.step('Helm installs the chart, and the servers create a cluster');
  await prepareNamespace();
  await scale(5);
  const targets = serversOf(5).map(({ address }) => address);
  const secret = fs.readFileSync(secretFile, 'utf8');
  const client = await connect({ targets, secret, timeoutMillis: 30_000 });
  const load = new Load(client, reporter);
  await settle(client, 5);

  const disturb = async (title: string, count: number, work: () => Promise<unknown>) => {
    reporter.step(title);
    await load.during(() => work().then(() => settle(client, count)));
    await load.readBack(serversOf(count));
  };
  await disturb('The leader and another pod are deleted at once', 5, () => deleteTwo(client));
  await disturb('All pods restart, one after another', 5, restartAll);
  await disturb('The set is scaled down to three', 3, () => scale(3));
  await disturb('The set is scaled up to five', 5, () => scale(5));

  reporter.step('All pods stop, and start again');
  await scale(0);
  await scale(5);
  await settle(client, 5);
  await load.readBack(serversOf(5));
  await client.close();

  // Probes fail during each start, and a new pod has to wait for its volume.
  const unusual = 'type=Warning,reason!=Unhealthy,reason!=FailedScheduling';
  reporter.show(await kubectl(`get events --field-selector=${unusual}`));
  const version = await kubectl('get node node --output=jsonpath={..kubeletVersion}');
  const image = describeBaseImage(await kubectl('exec quorate-0 -- printenv'));
  reporter.summary();
  reporter.show(`counts: ${load} read back from 5 pods; kubelet ${version}, ${image}`);
}

/** Asynchronous, so that the load goes on meanwhile. */
async function execute(program: string, words: string): Promise<string> {
  return (await promisify(execFile)(program, ['--namespace=shop', ...words.split(' ')])).stdout;
}

function kubectl(words: string): Promise<string> {
  return execute('kubectl', words);
}

function serversOf(count: number): readonly Witness[] {
  const secret = fs.readFileSync(secretFile, 'utf8');
  return Array.from({ length: count }, (_, at) => {
    return { name: `quorate-${at}`, address: `quorate-${at}.quorate.shop.svc:5555`, secret };
  });
}

/** Creates what the chart expects: a namespace, the secret, and a volume for each pod. */
async function prepareNamespace(): Promise<void> {
  await kubectl('create namespace shop');
  await kubectl('label namespace shop pod-security.kubernetes.io/enforce=restricted');
  execFileSync(process.execPath, ['bin/quorate.js', 'secret', 'new', secretFile]);
  await kubectl(`create secret generic quorate --from-file=${secretFile}`);
  const onAnyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] };
  const items = serversOf(5).map(({ name }) => {
    const path = join(directory, name);
    fs.mkdirSync(path);
    const spec = {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [onAnyNode] } },
    };
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
  });
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  execFileSync('kubectl', ['create', '--filename=-'], { input });
}

async function pods(): Promise<readonly Manifest[]> {
  return JSON.parse(await kubectl('get pods --output=json')).items;
}

/** Installs or upgrades the release, and waits until the pods beyond this number are gone. */
async function scale(replicas: number): Promise<void> {
  const surplus = (await pods()).slice(replicas).map(({ metadata }) => `pod/${metadata.name}`);
  const release = `quorate ${chartDirectory} --set=${values},replicas=${replicas}`;
  await execute(helmPath as string, `upgrade --install ${release}`);
  if (surplus.length > 0) await kubectl(`wait --for=delete ${timeout} ${surplus.join(' ')}`);
  await kubectl(`rollout status statefulset quorate ${timeout}`);
}

async function deleteTwo(client: Client): Promise<void> {
  const { leader } = await client.status();
  if (leader === null) throw new Error('the cluster has no leader');
  const names = [leader.name, leader.name === 'quorate-0' ? 'quorate-1' : 'quorate-0'];
  await kubectl(`delete pods ${names.join(' ')} ${timeout}`);
  for (const name of names) await kubectl(`wait --for=create pod/${name} ${timeout}`);
}

async function restartAll(): Promise<void> {
  const before = (await pods()).map(({ metadata }) => metadata.uid);
  await kubectl('rollout restart statefulset quorate');
  await kubectl(`rollout status statefulset quorate ${timeout}`);
  const old = (await pods()).find(({ metadata }) => before.includes(metadata.uid));
  if (old !== undefined) throw new Error(`${old.metadata.name} has not restarted`);
}

/** Waits until so many pods are ready, and their servers vote and are the only members. */
async function settle(client: Client, count: number): Promise<void> {
  await kubectl(`wait --for=condition=Ready pods --all ${timeout}`);
  const expected = serversOf(count).map(({ name }) => `${name} voter alive`);
  let found: readonly string[] = [];
  const isSettled = async (): Promise<boolean> => {
    const { members } = await client.status();
    found = members.map((one) => `${one.name} ${one.drained ? 'drained' : one.role} ${one.health}`);
    return `${found.toSorted()}` === `${expected}`;
  };
  await eventually(() => `${count} servers vote (${found.join(', ')})`, isSettled, 120_000);
  const crashed = (await pods()).find(({ status }) => status.containerStatuses[0].restartCount > 0);
  if (crashed !== undefined) throw new Error(`the container of ${crashed.metadata.name} restarted`);
}
