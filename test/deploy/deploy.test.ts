/**
 * The files that people deploy with start servers whose settings are right and fit together.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { readConfig, type ServerConfig } from '../../src/server/config.js';
import { writeNewSecret } from '../../src/server/secret-file.js';
import { testWith, tool } from '../requirements.js';
import { withDirectory } from '../server/with-directory.js';
import { beforeStop, startScript, statefulSet } from './pod.js';

interface ComposeFile {
  readonly services: Readonly<Record<string, ComposeService>>;
}

interface ComposeService {
  readonly command: string;
  readonly environment: Readonly<Record<string, unknown>>;
  readonly volumes: readonly string[];
}

/** An environment variable in a manifest. */
interface PodVariable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
}

/** What the image sets. */
const image = /^ENV (.*)$/m.exec(readFileSync('Dockerfile', 'utf8'))?.[1] ?? '';

/** The settings of a server. */
function configOf(
  environment: Readonly<Record<string, unknown>>,
  command: string,
  around = image,
): ServerConfig {
  const own = Object.entries(environment).map(([name, value]) => [name, String(value)]);
  const flags = [...command.matchAll(/--(\w+) (\S+)/g)].map(([, name, value]) => [name, value]);
  const read = readConfig({
    flags: Object.fromEntries(flags),
    environment: {
      ...Object.fromEntries(around.split(' ').map((each) => each.split('='))),
      ...Object.fromEntries(own),
    },
  });
  if (!read.ok) throw new Error(read.errors.join('\n'));
  return read.config;
}

test('compose.yaml starts servers that wait for one another', () => {
  const text = readFileSync('compose.yaml', 'utf8');
  const { services } = parse(text, { merge: true }) as ComposeFile;
  const names = Object.keys(services);
  assert.is(names.length, 5);
  for (const [name, { command, environment, volumes }] of Object.entries(services)) {
    const { id, expect, advertise, peers, data } = configOf(environment, command);
    assert.is(id, name);
    assert.is(expect, names.length);
    assert.equal(advertise, [`${name}:0`], '0 is that of listen');
    assert.equal(
      peers,
      names.map((each) => `${each}:5555`),
    );
    assert.equal(volumes, [`${name}:${data}`]);
  }
});

test('the pods of the StatefulSet are servers that wait for one another', () => {
  const { spec } = statefulSet;
  const { env } = spec.template.spec.containers[0] as { readonly env: readonly PodVariable[] };
  const names = ['quorate-0', 'quorate-1', 'quorate-2'];
  assert.is(spec.replicas, names.length);
  for (const name of names) {
    // The first pod has no label for its zone.
    const label = name === names[0] ? '' : 'eu-west-1a';
    const fields: Record<string, string> = {
      'metadata.name': name,
      "metadata.labels['topology.kubernetes.io/zone']": label,
    };
    const own = env.map(({ name: variable, value, valueFrom }) => [
      variable,
      value?.replace('$(QUORATE_ID)', name) ?? fields[valueFrom?.fieldRef.fieldPath ?? ''],
    ]);
    // The secret is not there.
    const environment = { ...Object.fromEntries(own), QUORATE_SECRET_FILE: '', QUORATE_OPEN: true };
    const { id, expect, advertise, peers, zone } = configOf(environment, '');
    assert.is(zone, label || null);
    assert.is(id, name);
    assert.is(expect, names.length);
    assert.equal(advertise, [`${name}.quorate:0`]);
    assert.equal(
      peers,
      names.map((each) => `${each}.quorate:5555`),
    );
  }
});

/** A pod whose `quorate` notes its calls, and fails at the first two that change a member. */
function fakePod(volume: string, drained: boolean) {
  const status = JSON.stringify({ members: [{ memberId: 1, drained }], self: { memberId: 1 } });
  const calls = join(volume, 'calls');
  const program = `#!/bin/sh
    case $1 in
      status) echo '${status}' ;;
      members) echo "$2 $3" >> ${calls}; [ $(wc -l < ${calls}) -gt 2 ] ;;
    esac`;
  writeFileSync(calls, '');
  writeFileSync(join(volume, 'quorate'), program, { mode: 0o755 });
  const own = { QUORATE_ID: 'quorate-0', QUORATE_DATA: join(volume, 'server') };
  mkdirSync(own.QUORATE_DATA);
  const env = { ...own, PATH: `${volume}:${process.env['PATH']}` };
  return {
    stop: () => spawnSync(process.execPath, [beforeStop], { env }).status,
    // It returns when the loop in the background has closed the output, too.
    start: () => spawnSync('sh', ['-c', startScript(volume)], { env, timeout: 20_000 }),
    calls: () => readFileSync(calls, 'utf8').split('\n').slice(0, -1),
  };
}

test('a pod undoes its own drain, also one that failed, and tries until that works', () =>
  withDirectory(async (volume) => {
    const pod = fakePod(volume, false);
    assert.is(pod.stop(), 1, 'Kubernetes reports it');
    assert.is(pod.stop(), 0, 'it makes no drain while the last one is not undone');
    pod.start();
    assert.equal(pod.calls(), ['drain quorate-0', 'undrain quorate-0', 'undrain quorate-0']);
    assert.not.ok(existsSync(join(volume, 'drained')));
  }));

test('a pod does not undo the drain of an operator', () =>
  withDirectory(async (volume) => {
    const pod = fakePod(volume, true);
    assert.is(pod.stop(), 0);
    pod.start();
    assert.equal(pod.calls(), []);
  }));

test('the configuration file of the Debian package is right, also with what it suggests', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-deploy-'));
  try {
    const own = readFileSync('docs/deploy/debian/server.yaml', 'utf8');
    const file = join(directory, 'server.yaml');
    const secret = join(directory, 'secret.key');
    writeNewSecret(secret);
    for (const text of [own, own.replace(/^# (?=[\w-]+: )/gm, '')]) {
      writeFileSync(file, text.replace('/etc/quorate/secret.key', secret));
      const { data, peers } = configOf({ QUORATE_CONFIG: file }, '', '');
      assert.is(data, '/var/lib/quorate');
      assert.is(peers.length, text === own ? 0 : 3);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

const verifier = 'systemd-analyze';

testWith(tool(verifier, 'system'))('systemd finds no fault in the unit', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-deploy-'));
  try {
    const file = join(directory, 'quorate.service');
    const unit = readFileSync('docs/deploy/quorate.service', 'utf8');
    writeFileSync(file, unit.replace('/usr/bin/quorate', process.execPath));
    const { stderr } = spawnSync(verifier, ['verify', '--man=no', file], { encoding: 'utf8' });
    assert.is(stderr, '');
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.run();
