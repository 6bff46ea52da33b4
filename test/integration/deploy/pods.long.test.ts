/**
 * Real servers run with the command, the environment and the files that the chart renders. Each pod
 * has a network namespace, and finds the others by the names that Kubernetes would give them.
 */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { labRequirements } from '../../lab/lab-requirements.ts';
import { Network } from '../../lab/network.ts';
import { openssl, testWith } from '../../requirements.ts';
import { soakWith } from '../../soak.ts';
import { find, helm, type Manifest, render } from '../../support/deploy/chart.ts';
import { type Command, type Placement, type Pod, preparePod } from '../../support/deploy/pod.ts';
import { certify } from '../../support/server/certificates.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const requirements = [...labRequirements, helm, openssl];
const test = testWith(...requirements);

const quorate = `#!/bin/sh\nexec '${process.execPath}' '${resolve('bin/quorate.js')}' "$@"`;
const timeoutMillis = 40_000;

/** A program that ends when all of its arguments answer with 200, as probes would ask them. */
const probes = `for (const url of process.argv.slice(1)) {
  while (!(await fetch(url).catch(() => null))?.ok) await new Promise((go) => setTimeout(go, 200));
}`;

/**
 * Starts a pod's server, which ends with the network, and runs commands in the pod.
 * @param hosts the file that replaces /etc/hosts
 */
function inNetwork(pod: Pod, network: Network, host: number, hosts: string) {
  const mount = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"'];
  const inside = (words: Command) => network.command(host, [...mount, hosts, ...words]) as Command;
  const { env } = pod;
  const start = () => {
    const [file, ...words] = inside(pod.start);
    return spawn(file, words, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  };
  let server = start();
  const exec = async (...command: Command): Promise<string> => {
    const [file, ...words] = inside(command);
    return (await promisify(execFile)(file, words, { env, timeout: timeoutMillis })).stdout;
  };
  return {
    exec,
    status: async (): Promise<ClusterStatus> =>
      JSON.parse(await exec('quorate', 'status', '--json')),
    beforeStop: () => exec(...pod.beforeStop),
    restart: async () => {
      server.kill();
      assert.equal(await once(server, 'exit'), [0, null]);
      server = start();
    },
  };
}

/** Starts the first pods of a release, each on a node and in a zone of its own. */
async function startPods(
  count: number,
  values: object,
  { directory: root, secrets = {} }: Pick<Placement, 'directory' | 'secrets'>,
) {
  const objects = render({ ...values, settings: { 'log-level': 'error' } });
  const [container] = find(objects, 'StatefulSet').spec.template.spec.containers;
  const network = await Network.make(count);
  const hosts = join(root, 'hosts');
  const lines = network.hosts.map((host) => {
    return `${network.address(host)} quorate-${host - 1}.quorate.shop.svc\n`;
  });
  writeFileSync(hosts, `${lines.join('')}${network.address(count)} quorate-client.shop.svc\n`);
  const pods = network.hosts.map((host) => {
    const name = `quorate-${host - 1}`;
    const directory = join(root, name);
    mkdirSync(directory);
    writeFileSync(join(directory, 'quorate'), quorate, { mode: 0o755 });
    const labels = { 'topology.kubernetes.io/zone': `zone${host}` };
    const pod = preparePod(objects, { directory, name, node: `node${host}`, labels, secrets });
    return inNetwork(pod, network, host, hosts);
  });
  /** Waits until all pods answer at these paths of the port for metrics, and pass their probes. */
  const untilReady = (...paths: readonly string[]) => {
    const others = paths.map((path) => ({ path, port: 'metrics' }));
    const { startupProbe, livenessProbe, readinessProbe } = container;
    const checks = [...others, startupProbe.httpGet, livenessProbe.httpGet, readinessProbe.httpGet];
    const urls = checks.flatMap(({ path, port }) => {
      const { containerPort } = container.ports.find(({ name }: Manifest) => name === port);
      return network.hosts.map((host) => `http://${network.address(host)}:${containerPort}${path}`);
    });
    return pods[0]?.exec('node', '--input-type=module', '--eval', probes, ...urls);
  };
  return { pods, untilReady, [Symbol.asyncDispose]: () => network.remove() };
}

test('the first pod starts with its certificate, and is ready while it waits for the others', () =>
  withDirectory(async (directory) => {
    certify(directory, 'own');
    const read = (file: string) => readFileSync(join(directory, file), 'utf8');
    const own = {
      'tls.crt': read('own.crt'),
      'tls.key': read('own.key'),
      'ca.crt': read('own.crt'),
    };
    const tls = { existingSecret: 'own', requireClientCert: true };
    await using release = await startPods(1, { tls }, { directory, secrets: { own } });
    await release.untilReady();
    // The scripts of the pod need no client certificate.
    const status = await release.pods[0]?.status();
    assert.equal([status?.self.name, status?.clusterId], ['quorate-0', null]);
  }));

soakWith(...requirements)('the pods create a cluster with zones and TLS, and one restarts', () =>
  withDirectory(async (directory) => {
    await using release = await startPods(3, { tls: { clusterAuthority: true } }, { directory });
    const [first, , last] = release.pods;
    assert.ok(first && last);
    await release.untilReady('/health');

    // A client without the secret verifies the name of the Service.
    const tls = '--tls-ca ann-ca.crt --tls-cert ann.crt --tls-key ann.key';
    const client = `cd "$0"; quorate cert new ann; unset QUORATE_SECRET_FILE
      quorate put colour blue --targets quorate-client.shop.svc ${tls}`;
    await first.exec('sh', '-ec', client, directory);

    await last.beforeStop();
    const { members } = await last.status();
    assert.equal(
      members.map(({ name, zone, host, drained }) => [name, zone, host, drained]).sort(),
      [
        ['quorate-0', 'zone1', 'node1', false],
        ['quorate-1', 'zone2', 'node2', false],
        ['quorate-2', 'zone3', 'node3', false],
      ],
    );
    await last.restart();
    await release.untilReady();
    assert.is(await last.exec('quorate', 'get', 'colour'), 'blue');
  }),
);

test.run();
