/**
 * The files that people deploy with start servers whose settings are right and fit together.
 * chart.long.test.ts checks those for Kubernetes.
 */

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { writeNewSecret } from '../../../src/core/transport/network/secret-file.ts';
import { readConfig, type ServerConfig } from '../../../src/service/server/settings/config.ts';
import { testWith, tool } from '../../requirements.ts';
import { imageEnvironment } from '../../support/deploy/pod.ts';

interface ComposeFile {
  readonly services: Readonly<Record<string, ComposeService>>;
}

interface ComposeService {
  readonly entrypoint: readonly string[];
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

test('compose.yaml starts servers that wait for one another, and make one secret', async () => {
  const text = readFileSync('compose.yaml', 'utf8');
  const { services } = parse(text, { merge: true }) as ComposeFile;
  const names = Object.keys(services);
  assert.is(names.length, 5);
  const shared = mkdtempSync(join(tmpdir(), 'quorate-deploy-'));
  try {
    // In place of the servers, the command reports the id of the secret that they would get.
    const line = `exec "${process.execPath}" "${resolve('bin/quorate.js')}" "$@"`;
    writeFileSync(join(shared, 'quorate'), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    const starts = Object.entries(services).map(async ([name, service]) => {
      const { command, environment, volumes, entrypoint } = service;
      const file = String(environment['QUORATE_SECRET_FILE']).replace('/secret', shared);
      const env = { PATH: `${shared}:${process.env['PATH']}`, QUORATE_SECRET_FILE: file };
      const [shell = '', ...words] = entrypoint.map((word) => word.replaceAll('$$', '$'));
      const asked = [...words, 'secret', 'show-id', file];
      const { stdout } = await promisify(execFile)(shell, asked, { env });
      const config = configOf({ ...environment, QUORATE_SECRET_FILE: file }, command);
      assert.equal([config.id, config.expect, config.open], [name, names.length, false]);
      assert.equal(config.advertise, [`${name}:0`], '0 is that of listen');
      assert.equal(
        config.peers,
        names.map((each) => `${each}:5555`),
      );
      assert.equal(volumes, [`${name}:${config.data}`, 'secret:/secret']);
      return stdout;
    });
    assert.is(new Set(await Promise.all(starts)).size, 1);
  } finally {
    rmSync(shared, { recursive: true });
  }
});

test('the image keeps a secret that it makes in its volume', () => {
  assert.match(imageEnvironment['XDG_CONFIG_HOME'] ?? '', `${imageEnvironment['QUORATE_DATA']}/`);
});

test('make run-server opens a server only for OPEN=1, and takes a file from SECRET', () => {
  const flags = (variables: readonly string[], env: Record<string, string> = {}): string[] => {
    const words = ['--dry-run', '--old-file=program', 'run-server', ...variables];
    const options = { env: { PATH: process.env['PATH'], ...env }, encoding: 'utf8' } as const;
    return execFileSync('make', words, options).match(/--open|--secret-file \S+/g) ?? [];
  };
  assert.equal([flags([]), flags(['OPEN=0']), flags([], { OPEN: '1' })], [[], [], []]);
  assert.equal(flags(['OPEN=1']), ['--open']);
  assert.equal(flags(['SECRET=lost.key']), ["--secret-file 'lost.key'"]);
  assert.equal(flags([], { SECRET: 'LICENSE' }), ["--secret-file 'LICENSE'"]);
  assert.equal(flags([], { SECRET: 'the password of another program' }), []);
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
