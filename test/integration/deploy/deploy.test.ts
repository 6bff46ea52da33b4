/**
 * The files that people deploy with start servers whose settings are right and fit together.
 * chart.test.ts checks those for Kubernetes.
 */

// long: it needs systemd-analyze

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { readConfig, type ServerConfig } from '../../../src/server/settings/config.js';
import { writeNewSecret } from '../../../src/transport/network/secret-file.js';
import { testWith, tool } from '../../requirements.js';
import { imageEnvironment } from '../../support/deploy/pod.js';

interface ComposeFile {
  readonly services: Readonly<Record<string, ComposeService>>;
}

interface ComposeService {
  readonly command: string;
  readonly environment: Readonly<Record<string, unknown>>;
  readonly volumes: readonly string[];
}

/** The settings of a server. */
function configOf(
  environment: Readonly<Record<string, unknown>>,
  command: string,
  around = imageEnvironment,
): ServerConfig {
  const own = Object.entries(environment).map(([name, value]) => [name, String(value)]);
  const flags = [...command.matchAll(/--(\w+) (\S+)/g)].map(([, name, value]) => [name, value]);
  const read = readConfig({
    flags: Object.fromEntries(flags),
    environment: {
      ...around,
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

test('the configuration file of the Debian package is right, also with what it suggests', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-deploy-'));
  try {
    const own = readFileSync('docs/deploy/debian/server.yaml', 'utf8');
    const file = join(directory, 'server.yaml');
    const secret = join(directory, 'secret.key');
    writeNewSecret(secret);
    for (const text of [own, own.replace(/^# (?=[\w-]+: )/gm, '')]) {
      writeFileSync(file, text.replace('/etc/quorate/secret.key', secret));
      const { data, peers } = configOf({ QUORATE_CONFIG: file }, '', {});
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
