/**
 * Files that are named by mistake: each reader stops at its limit, and reports in a few lines.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readSaslUsers, usersOf } from '../../../../../src/addons/zookeeper/server-part.ts';
import { silentLog } from '../../../../../src/core/base/log.ts';
import { backgroundClock } from '../../../../../src/core/base/node-clock.ts';
import {
  loadSmallFile,
  readSmallFile,
} from '../../../../../src/core/transport/network/small-file.ts';
import { loginOf } from '../../../../../src/service/cli/common/login.ts';
import { tlsOf } from '../../../../../src/service/cli/common/tls-flags.ts';
import { readCertificates } from '../../../../../src/service/server/auth/certificate-files.ts';
import { RevokedClients } from '../../../../../src/service/server/auth/revoked-clients.ts';
import { readInTime } from '../../../../../src/service/server/auth/watched-files.ts';
import { readBackupKeys } from '../../../../../src/service/server/backup/backup-keys.ts';
import {
  readConfig,
  type ServerConfig,
} from '../../../../../src/service/server/settings/config.ts';

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-wrong-'));
test.after(() => fs.rmSync(directory, { recursive: true }));

function fileWith(text: string): string {
  const path = join(directory, 'file');
  fs.writeFileSync(path, text);
  return path;
}

function configErrors(config: string): string {
  const read = readConfig({ flags: { config }, environment: {} });
  return read.ok ? '' : read.errors.join('\n');
}

test('a file is read up to its limit, and refused one byte above', async () => {
  const path = fileWith('x'.repeat(70_000));
  for (const read of [
    async (max: number) => readSmallFile(path, max),
    loadSmallFile.bind(0, path),
  ]) {
    assert.is((await read(70_000)).length, 70_000);
    assert.match(await read(69_999).then(String, String), 'has more than 69999B');
  }
});

test('no reader of a named file reads one without an end', async () => {
  const endless = '/dev/zero';
  const config = (values: Partial<ServerConfig>) => values as ServerConfig;
  const readers: readonly (() => unknown)[] = [
    () => configErrors(endless),
    () => readCertificates(config({ certFile: endless, keyFile: endless }), silentLog),
    () => new RevokedClients(endless, backgroundClock, silentLog),
    () => readInTime(endless, backgroundClock),
    () => readSaslUsers(config({ zookeeperJaasFile: endless })),
    () => readBackupKeys(endless),
    () => loginOf({ tlsCa: endless }),
    () => tlsOf({ cacert: endless }),
  ];
  for (const reader of readers) {
    const said = await Promise.resolve().then(reader).then(String, String);
    assert.match(said, /\/dev\/zero has more than \d+[KM]iB/, String(reader));
  }
});

test('a wrong file within the limit gets a few lines of errors', () => {
  const texts = [
    Array.from({ length: 2000 }, (_, at) => `key${at}: !tag 1`).join('\n'),
    `voters: ${'x'.repeat(100_000)}`,
    `? ${'x'.repeat(100_000)}\n: 1`,
    '['.repeat(20_000),
  ];
  for (const text of texts) {
    const errors = configErrors(fileWith(text));
    assert.ok(errors.length > 0 && errors.length < 3000, errors.slice(0, 200));
  }
  // In quadratic time, these would take longer than this file may.
  for (const part of ['x', '/* ']) assert.is(usersOf(part.repeat(1_000_000)).size, 0);
});

test.run();
