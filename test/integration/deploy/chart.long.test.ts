/**
 * What Helm renders from the chart: the settings of the servers, the scripts of their pods, and the
 * objects around them. Wrong values are rejected before anything is installed.
 */

import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { testWith } from '../../requirements.ts';
import {
  chartDirectory,
  find,
  helm,
  type Manifest,
  render,
  runHelm,
} from '../../support/deploy/chart.ts';
import { type Command, configOfPod, type Placement, preparePod } from '../../support/deploy/pod.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const test = testWith(helm);

const read = (file: string): string => readFileSync(join(chartDirectory, file), 'utf8');
const templateOf = (objects: readonly Manifest[]) => find(objects, 'StatefulSet').spec.template;

const enabled = { enabled: true };
const everything = {
  zone: { from: 'node', label: 'example.com/rack' },
  spread: { nodes: 'required', zones: 'required' },
  tls: { certManager: { issuerRef: { name: 'own' } }, requireClientCert: true },
  monitoring: { podMonitor: enabled, prometheusRule: enabled, dashboard: enabled },
  extraHostNames: ['db.example.com'],
  commonLabels: { team: 'shop', 'app.kubernetes.io/name': 'other' },
  podLabels: { 'app.kubernetes.io/component': 'other' },
};

let usual: readonly Manifest[] = [];
let full: readonly Manifest[] = [];
test.before(() => {
  usual = render();
  full = render(everything);
});

test("Helm's linter accepts the chart, which has the version of the program", () => {
  for (const values of [{}, everything]) runHelm(['lint', '--strict', chartDirectory], values);
  const { version, appVersion } = parse(read('Chart.yaml'));
  const program = JSON.parse(readFileSync('package.json', 'utf8')).version;
  assert.equal([version, appVersion], [program, program]);
});

test('the pods of the StatefulSet are servers that wait for one another', () =>
  withDirectory(async (directory) => {
    const names = ['quorate-0', 'quorate-1', 'quorate-2'];
    assert.is(find(usual, 'StatefulSet').spec.replicas, names.length);
    for (const name of names) {
      // The first pod has no label for its zone.
      const label = name === names[0] ? null : 'eu-west-1a';
      const labels = label === null ? {} : { 'topology.kubernetes.io/zone': label };
      const config = configOfPod(preparePod(usual, { directory, name, labels }));
      const { id, expect, advertise, peers, zone, hostId } = config;
      assert.is(zone, label);
      assert.is(hostId, 'node1');
      assert.is(id, name);
      assert.is(expect, names.length);
      assert.equal(advertise, [`${name}.quorate.shop.svc:0`]);
      assert.equal(
        peers,
        names.map((each) => `${each}.quorate.shop.svc:5555`),
      );
    }
  }));

test('the probes leave time for a slow start and for a busy server', () => {
  const { startupProbe, readinessProbe, livenessProbe } = templateOf(usual).spec.containers[0];
  assert.ok(startupProbe.periodSeconds * startupProbe.failureThreshold >= 30 * 60);
  // The default of Kubernetes is one second.
  for (const probe of [startupProbe, readinessProbe, livenessProbe]) {
    assert.ok(probe.timeoutSeconds >= 5);
  }
});

test('no probe ends a pod that may be restoring', () => {
  const restoring = render({ settings: { 'restore-from': 's3://bucket/orders-4f1c09aa52e7d3b6' } });
  for (const probe of ['startupProbe', 'livenessProbe']) {
    const probed = [usual, restoring].map((all) => templateOf(all).spec.containers[0][probe]);
    assert.equal(probed.map(Boolean), [true, false], probe);
  }
  const five = { replicas: 5, settings: { 'restore-from': '/backup/orders-4f1c09aa52e7d3b6' } };
  assert.throws(() => render(five), /restore with replicas set to 3/);
});

test('another release has its own names, and the settings that it is given', () =>
  withDirectory(async (directory) => {
    const etcd = ['0.0.0.0:2379'];
    const settings = { repair: false, 'catch-up-bytes': 1e10, 'etcd-listen': etcd };
    const objects = render({ settings, secret: { existingSecret: 'own', key: 'keys' } }, 'orders');
    const secrets = { own: { keys: newSecretText() } };
    const config = configOfPod(preparePod(objects, { directory, secrets }));
    const { cluster, peers, repair, catchUpBytes, etcdListen } = config;
    assert.equal(
      [cluster, peers[0], repair, catchUpBytes, etcdListen],
      ['orders-quorate', 'orders-quorate-0.orders-quorate.shop.svc:5555', false, 1e10, etcd],
    );
    assert.equal(find(objects, 'Role').rules[0].resourceNames, ['orders-quorate']);
  }));

test('the chart makes no secret, and another number of servers restarts none', () => {
  assert.equal(render(everything), full);
  assert.not.ok(full.some(({ kind }) => kind === 'Secret'));
  assert.equal(templateOf(render({ replicas: 5 })), templateOf(usual));
});

test('each selector finds the servers, and no pod that opens a stopped one', () => {
  const objects = render({ ...everything, replicas: 0, stoppedServers: [0, 2] });
  const { metadata, spec } = templateOf(objects);
  const stopped = find(objects, 'Pod', 'quorate-stopped-2');
  const selectors = [
    ...['quorate', 'quorate-client'].map((name) => find(objects, 'Service', name).spec.selector),
    ...[
      ...['StatefulSet', 'PodDisruptionBudget', 'PodMonitor'].map((kind) => {
        return find(objects, kind).spec.selector;
      }),
      spec.topologySpreadConstraints[0].labelSelector,
      spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector,
    ].map(({ matchLabels }) => matchLabels),
  ];
  for (const selector of selectors) {
    const selects = ({ labels }: Manifest) =>
      Object.entries(selector).every(([name, value]) => labels[name] === value);
    assert.equal([selects(metadata), selects(stopped.metadata)], [true, false]);
    assert.is(selector['app.kubernetes.io/instance'], 'quorate');
  }
  assert.is(stopped.spec.volumes[0].persistentVolumeClaim.claimName, 'data-quorate-2');
  assert.is(stopped.spec.containers[0].image, spec.containers[0].image);
});

test('each source of certificates gives the servers their settings for TLS', () =>
  withDirectory(async (directory) => {
    const files = { 'tls.crt': 'certificate', 'tls.key': 'key', 'ca.crt': 'authority' };
    const tlsOf = (objects: readonly Manifest[], secretName = '') => {
      const config = configOfPod(
        preparePod(objects, { directory, secrets: { [secretName]: files } }),
      );
      const paths = [config.certFile, config.keyFile, config.trustedCaFile];
      const texts = paths.flatMap((path) => (path === null ? [] : [readFileSync(path, 'utf8')]));
      return [config.tls, config.requireClientCert, ...texts];
    };
    assert.equal(tlsOf(usual), [false, false]);
    const own = render({ tls: { clusterAuthority: true, requireClientCert: true } });
    assert.equal(tlsOf(own), [true, true]);
    const existing = render({ tls: { existingSecret: 'own' } });
    assert.equal(tlsOf(existing, 'own'), [false, false, 'certificate', 'key']);
    const { secretName, dnsNames } = find(full, 'Certificate').spec;
    assert.equal(tlsOf(full, secretName), [false, false, 'certificate', 'key', 'authority']);
    for (const name of ['*.quorate.shop.svc', 'quorate-client.shop.svc', 'db.example.com']) {
      assert.ok(dnsNames.includes(name), name);
    }
  }));

test('backups go to S3 with the credentials and the key of Secrets', () =>
  withDirectory(async (directory) => {
    const s3 = { existingSecret: 's3', endpoint: 'http://minio:9000' };
    const encryption = { existingSecret: 'own', key: 'key' };
    const objects = render({ backup: { to: 's3://bucket/a', retention: '30d', s3, encryption } });
    const key = newSecretText();
    const secrets = { s3: { AWS_ACCESS_KEY_ID: 'ann', AWS_REGION: 'moon' }, own: { key } };
    const pod = preparePod(objects, { directory, secrets });
    const { AWS_ACCESS_KEY_ID, AWS_REGION, AWS_ENDPOINT_URL } = pod.env;
    assert.equal([AWS_ACCESS_KEY_ID, AWS_REGION, AWS_ENDPOINT_URL], ['ann', 'moon', s3.endpoint]);
    const { backupTo, backupEvery, backupRetention, backupKeyFile } = configOfPod(pod);
    const hourMillis = 3_600_000;
    assert.equal(
      [backupTo, backupEvery, backupRetention, readFileSync(backupKeyFile ?? '', 'utf8')],
      ['s3://bucket/a', 6 * hourMillis, 30 * 24 * hourMillis, key],
    );
  }));

test('backups go to a directory on the volume that is given for them', () =>
  withDirectory(async (directory) => {
    const backupTo = (values: object) =>
      configOfPod(preparePod(render(values), { directory })).backupTo;
    const claimed = { backup: { to: '/backup', existingClaim: 'own' } };
    assert.is(backupTo(claimed), join(directory, 'volumes/backup'));
    const extraVolumes = [{ name: 'nfs', nfs: { server: 'files', path: '/' } }];
    const extraVolumeMounts = [{ name: 'nfs', mountPath: '/nfs' }];
    const mounted = { backup: { to: '/nfs/quorate' }, extraVolumes, extraVolumeMounts };
    assert.is(backupTo(mounted), join(directory, 'volumes/nfs/quorate'));
  }));

test('the rules and the dashboard are those of the files', () => {
  assert.equal(find(full, 'PrometheusRule').spec, parse(read('monitoring/alerts.yaml')));
  const { data } = find(full, 'ConfigMap', 'quorate-dashboard');
  assert.is(data['quorate.json'], read('monitoring/dashboard.json'));
});

test('by default it needs no custom resources, and no rights beyond its namespace', () => {
  assert.equal(
    [...new Set(usual.map(({ kind }) => kind))].sort().join(' '),
    'ConfigMap PodDisruptionBudget Role RoleBinding Service ServiceAccount StatefulSet',
  );
});

const wrongValues: readonly (readonly [object, RegExp])[] = [
  [{ image: {} }, /image\.repository: build the image/],
  [{ image: { repository: 'quorate:1' } }, /image.repository/],
  [{ replicaCount: 5 }, /replicaCount.* not allowed/],
  [{ replicas: 2 }, /needs 3 servers or more/],
  // Without the value, Helm would render 0, and stop the cluster.
  [{ replicas: null }, /replicas/],
  [{ persistence: { size: '10GB' } }, /persistence.size/],
  [{ fullnameOverride: 'q'.repeat(53) }, /set fullnameOverride to at most 52/],
  [{ stoppedServers: [0] }, /set replicas to 0/],
  [{ zone: { label: 'rack' } }, /set zone\.from to node/],
  [{ tls: { enabled: true } }, /enabled.* not allowed/],
  [{ tls: { clusterAuthority: true, existingSecret: 'own' } }, /tls: choose one/],
  [{ tls: { requireClientCert: true } }, /also set clusterAuthority/],
  [{ backup: { to: 'gs://bucket' } }, /backup.to/],
  [{ backup: { to: 's3://bucket', retention: 7 } }, /backup.retention/],
  [{ backup: { to: '/data/backup' } }, /a directory needs a volume/],
  [{ backup: { existingClaim: 'own' } }, /set backup\.to to the directory/],
  [{ serviceAccount: { create: false } }, /name your account/],
  [{ settings: { expect: 5 } }, /settings\.expect: the chart decides/],
  [{ settings: { 'cert-file': 'a' } }, /use the value tls instead/],
];

test('a wrong value is rejected by its name', () => {
  for (const [values, message] of wrongValues) {
    assert.throws(() => render(values), message, JSON.stringify(values));
  }
});

/** A pod whose `quorate` notes the calls that change a member. */
function fakePod(placement: Placement, objects = usual) {
  const { directory } = placement;
  const calls = join(directory, 'calls');
  const program = `#!/bin/sh
    case $1 in
      start) echo "zone=$QUORATE_ZONE host=$QUORATE_HOST_ID" ;;
      members) echo "$2 $3" >> ${calls} ;;
    esac`;
  writeFileSync(calls, '');
  writeFileSync(join(directory, 'quorate'), program, { mode: 0o755 });
  mkdirSync(join(directory, 'server'), { recursive: true });
  const { env, start, beforeStop } = preparePod(objects, placement);
  const run = ([file, ...words]: Command) =>
    spawnSync(file, words, { env, timeout: 20_000, encoding: 'utf8' });
  return {
    stop: () => run(beforeStop).status,
    start: () => run(start),
    calls: () => readFileSync(calls, 'utf8').split('\n').slice(0, -1),
  };
}

test('a pod that restarts neither makes a drain nor undoes one', () =>
  withDirectory(async (directory) => {
    const pod = fakePod({ directory });
    assert.is(pod.stop(), 0);
    pod.start();
    assert.equal(pod.calls(), []);
  }));

test('the name of a node is the host, unless a server would reject it as too long', () =>
  withDirectory(async (directory) => {
    const node = 'n'.repeat(64);
    assert.is(configOfPod(preparePod(usual, { directory, node })).hostId, node);
    assert.is(fakePod({ directory, node }).start().stdout, `zone= host=${node}\n`);
    assert.is(fakePod({ directory, node: `${node}n` }).start().stdout, 'zone= host=\n');
  }));

test('a pod needs Kubernetes to read the zone of its node, but not for a restart', () =>
  withDirectory(async (directory) => {
    const pod = fakePod({ directory, secrets: { 'quorate-tls': {} } }, full);
    const { status, stdout, stderr } = pod.start();
    assert.equal([status, stdout], [1, '']);
    assert.match(stderr, /^cannot read the zone of node1;.*\n$/);
    writeFileSync(join(directory, 'volumes/tmp/zone'), 'rack7');
    assert.is(pod.start().stdout, 'zone=rack7 host=node1\n');
  }));

test.run();
