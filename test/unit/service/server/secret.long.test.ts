/**
 * Secrets in files and settings: who may read the file, what is said of a wrong one, and that a
 * server which others can reach is closed by a secret or said to be open.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../src/core/base/log.ts';
import {
  readSecretFile,
  secretIds,
  writeNewSecret,
} from '../../../../src/core/transport/network/secret-file.ts';
import { checked } from '../../../../src/service/server/auth/certificate-files.ts';
import { readBackupKeys } from '../../../../src/service/server/backup/backup-keys.ts';
import { exposureWarning, needsSecret } from '../../../../src/service/server/process/exposure.ts';
import { ServerSecret } from '../../../../src/service/server/secret/server-secret.ts';
import {
  type RawConfig,
  readConfig,
  type ServerConfig,
} from '../../../../src/service/server/settings/config.ts';
import { settingName } from '../../../../src/service/server/settings/settings.ts';
import { root, testWith } from '../../../requirements.ts';
import { thrownBy } from '../../../support/caught-errors.ts';

const key = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`;

function inDirectory(work: (directory: string) => void): void {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-secret-'));
  try {
    work(directory);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

testWith(root)('a file that this user may not read names the user and the remedy', () => {
  inDirectory((directory) => {
    const file = path.join(directory, 'secret.key');
    writeNewSecret(file);
    fs.chmodSync(directory, 0o755);
    process.seteuid?.(1000);
    const config = readConfig({ flags: { config: file }, environment: {} });
    const reported = [
      thrownBy(() => readSecretFile(file)).message,
      thrownBy(() => checked('key-file', () => fs.readFileSync(file))).message,
      ...(config.ok ? ['accepted'] : config.errors.slice(0, 1)),
    ];
    process.seteuid?.(0);
    for (const text of reported) {
      assert.match(text, `user 1000 may not read ${file} (EACCES): "chown 1000" that file`);
    }
  });
});

test('a key that is given instead of its file is not repeated in the error', async () => {
  const pem = `-----BEGIN PRIVATE KEY-----\n${'ab'.repeat(200)}\n-----END PRIVATE KEY-----`;
  const reported = [
    ...[key, 'ab'.repeat(32)].map((name) => thrownBy(() => readSecretFile(name)).message),
    thrownBy(() => checked('key-file', () => fs.readFileSync(pem))).message,
    await readBackupKeys('AGE-SECRET-KEY-1ABABAB').then(String, String),
  ];
  for (const text of reported) {
    assert.match(text, 'a key was given instead of the name of a file');
    assert.not.match(text, /abab/i);
  }
});

test('a new secret is for its owner alone, and never takes the place of another', () => {
  inDirectory((directory) => {
    const file = path.join(directory, 'secret.key');
    writeNewSecret(file);
    assert.is(fs.statSync(file).mode & 0o777, 0o600);
    assert.is(secretIds(file).length, 1);
    const before = readSecretFile(file);
    assert.match(thrownBy(() => writeNewSecret(file)).message, /secret\.key is there already/);
    assert.is(readSecretFile(file), before);
    assert.match(
      thrownBy(() => writeNewSecret(path.join(directory, 'no', 'such'))).message,
      /cannot be written: ENOENT/,
    );
  });
});

test('a file of ours that others may read or write is rejected, with the way to mend it', () => {
  inDirectory((directory) => {
    const file = path.join(directory, 'secret.key');
    fs.writeFileSync(file, key);
    for (const mode of [0o644, 0o640, 0o604, 0o620, 0o601, 0o660]) {
      fs.chmodSync(file, mode);
      const reported = thrownBy(() => readSecretFile(file)).message;
      const shown = `0${mode.toString(8)}`;
      assert.ok(reported.includes(`(mode ${shown}): chmod 600 ${file}`), reported);
    }
    for (const mode of [0o600, 0o400]) {
      fs.chmodSync(file, mode);
      assert.is(readSecretFile(file), key);
    }
  });
});

testWith(root)('a file of another owner is that owner’s business, as containers have it', () => {
  inDirectory((directory) => {
    const file = path.join(directory, 'secret.key');
    fs.writeFileSync(file, key, { mode: 0o644 });
    fs.chownSync(file, 65534, 65534);
    assert.is(readSecretFile(file), key);
  });
});

test('what is no secret is one line that names the file and shows nothing of it', () => {
  inDirectory((directory) => {
    const at = (name: string, text: string): string => {
      const file = path.join(directory, name);
      fs.writeFileSync(file, text, { mode: 0o600 });
      return file;
    };
    const rows: [string, RegExp][] = [
      [path.join(directory, 'none'), /none: no such file; to make one: quorate secret new .*none$/],
      [directory, /it is a directory/],
      [at('empty', ''), /empty: this is no secret: it is empty/],
      [at('word', 'hunter2\n'), /word: this is no secret: line 1 should be/],
      [at('long', 'x'.repeat(70_000)), /long: it is too long/],
      [at('short', key.slice(0, -2)), /short: .*line 3 should be a key/],
    ];
    fs.chmodSync(directory, 0o700);
    for (const [file, expected] of rows) {
      const reported = thrownBy(() => readSecretFile(file)).message;
      assert.match(reported, expected);
      assert.not.match(reported, /hunter2|abab|\n/);
    }
  });
});

type Row = [listen: string, more: Readonly<Record<string, unknown>>, doesWithout: boolean];

function configOf(flags: RawConfig): ServerConfig {
  const read = readConfig({ flags, environment: {} });
  if (!read.ok) throw new Error(read.errors.join());
  return read.config;
}

test('an address that others reach gets a secret unless it is open; loopback needs none', () => {
  inDirectory((directory) => {
    const secretFile = path.join(directory, 'secret.key');
    writeNewSecret(secretFile);
    const rows: Row[] = [
      ['127.0.0.1:0', {}, true],
      ['127.8.8.8:0', {}, true],
      ['localhost:0', {}, true],
      ['[::1]:0', {}, true],
      ['0.0.0.0:0', {}, false],
      ['[::]:0', {}, false],
      ['192.0.2.1:0', {}, false],
      ['127.evil.example:0', {}, false],
      ['host.example:0', {}, false],
      ['0.0.0.0:0', { open: true }, true],
      ['127.0.0.1:0', { open: true }, true],
      ['0.0.0.0:0', { open: 'no' }, false],
      ['0.0.0.0:0', { secretFile }, true],
      ['0.0.0.0:0', { secretFile, open: true }, true],
    ];
    for (const [listen, more, doesWithout] of rows) {
      const config = configOf({ listen, ...more });
      const what = `${listen} ${JSON.stringify(more)}`;
      assert.is(needsSecret(config), !doesWithout, what);
      const isOpen = exposureWarning(new ServerSecret(config, silentLog).config) !== null;
      assert.is(isOpen, more['open'] === true && !('secretFile' in more), what);
    }
  });
});

test('each further port follows the same rule', () => {
  for (const name of ['etcdListen', 'zookeeperListen', 'metricsListen']) {
    assert.not(needsSecret(configOf({ [name]: 'localhost:1' })), name);
    assert.ok(needsSecret(configOf({ [name]: '0.0.0.0:1' })), name);
    const open = configOf({ [name]: '0.0.0.0:1', open: true });
    assert.match(exposureWarning(open) ?? '', settingName(name));
  }
});

test('trusted authorities protect every further port but that for metrics', () => {
  const tls = { certFile: 'c', keyFile: 'k', trustedCaFile: 'ca' };
  const areProtected = ['etcdListen', 'zookeeperListen', 'metricsListen'].map(
    (name) => !needsSecret(configOf({ ...tls, [name]: '0.0.0.0:1' })),
  );
  assert.equal(areProtected, [true, true, false]);
});

test('they protect the port for metrics if it uses TLS, and TLS alone does not', () => {
  const own = { certFile: 'c', keyFile: 'k', metricsListen: '0.0.0.0:1', metricsTls: true };
  const areProtected = [{ ...own, trustedCaFile: 'ca' }, own].map(
    (flags) => !needsSecret(configOf(flags)),
  );
  assert.equal(areProtected, [true, false]);
});

test('a setting for TLS that would have no effect stops the start', () => {
  const rows = [
    [{ metricsTls: true }, /metrics-tls needs tls/],
    [{ certFile: 'c', keyFile: 'k', clientCrlFile: 'f' }, /client-crl-file needs tls/],
  ] as const;
  for (const [flags, error] of rows) {
    const read = readConfig({ flags, environment: {} });
    assert.match(read.ok ? '' : read.errors.join(), error);
  }
});

test('the secret comes from a flag, the environment, the YAML file, or the program', () => {
  inDirectory((directory) => {
    const secretFile = path.join(directory, 'secret.key');
    writeNewSecret(secretFile);
    const yaml = path.join(directory, 'server.yaml');
    fs.writeFileSync(yaml, `secret-file: ${secretFile}\n`);
    const text = readSecretFile(secretFile);
    const idsOf = (read: ReturnType<typeof readConfig>): unknown =>
      read.ok ? (read.config as ServerConfig).secret?.ids : read.errors;
    const expected = secretIds(secretFile);
    const environment = { QUORATE_SECRET_FILE: secretFile };
    assert.equal(idsOf(readConfig({ flags: { secretFile }, environment: {} })), expected);
    assert.equal(idsOf(readConfig({ flags: {}, environment })), expected);
    assert.equal(idsOf(readConfig({ flags: { config: yaml }, environment: {} })), expected);
    assert.equal(idsOf(readConfig({ flags: {}, environment: {}, secret: text })), expected);
  });
});

test('a secret that cannot be read is the one fault told, wherever the server listens', () => {
  const flags = { listen: '0.0.0.0:1', secretFile: '/no/such/secret.key' };
  const read = readConfig({ flags, environment: {} });
  assert.equal(read.ok ? [] : read.errors, [
    'secret-file: /no/such/secret.key: no such file; to make one: quorate secret new ' +
      '/no/such/secret.key',
  ]);
  const given = readConfig({ flags: {}, environment: {}, secret: 'hunter2' });
  assert.not.ok(given.ok);
  assert.not.match(JSON.stringify(given), /hunter2/);
});

test.run();
