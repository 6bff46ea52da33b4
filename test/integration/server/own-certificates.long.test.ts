/**
 * The cluster's own authority: which certificates count, and when a server renews its own.
 */

import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { newSecretText, parseSecret } from '../../../src/core/transport/network/network-secret.ts';
import { statusText } from '../../../src/service/cli/cluster/status-text.ts';
import { connect } from '../../../src/service/client/connect.ts';
import {
  ownCertificates,
  writeClientFiles,
} from '../../../src/service/server/auth/own-certificates.ts';
import { openssl, testWith } from '../../requirements.ts';
import { etcdctl, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const [first, second] = [newSecretText(), newSecretText()];
const plain = { hostNames: ['db.example', 'fd00::1'], namesAreUsers: true };

/** Whether OpenSSL accepts a certificate for a purpose, by its strict rules. */
function isValid(ca: string, cert: string, purpose: 'sslclient' | 'sslserver'): boolean {
  const words = ['verify', '-x509_strict', '-purpose', purpose, '-CAfile', ca, cert];
  try {
    execFileSync('openssl', words, { stdio: 'pipe' });
    return true;
  } catch {
    return false;
  }
}

testWith(openssl)('a certificate counts only for its purpose, and only with the same secret', () =>
  withDirectory(async (directory) => {
    const ann = writeClientFiles(first, { name: 'ann', directory, days: 1 });
    const bob = writeClientFiles(second + first, { name: 'bob', directory, days: 36_500 });
    assert.is(statSync(ann.key).mode & 0o777, 0o600);
    const own = ownCertificates({ ...plain, secret: parseSecret(first) }, { wallMillis: Date.now });
    const [server, trusted] = [`${directory}/server.crt`, `${directory}/trusted.crt`];
    writeFileSync(server, own.cert);
    writeFileSync(trusted, own.ca ?? '');
    const asClients = [ann.cert, bob.cert, server].map((cert) =>
      isValid(trusted, cert, 'sslclient'),
    );
    assert.equal(asClients, [true, false, false]);
    const asServers = [server, ann.cert, bob.cert].map((cert) =>
      isValid(bob.ca, cert, 'sslserver'),
    );
    assert.equal(asServers, [true, false, false]);
    assert.ok(isValid(bob.ca, bob.cert, 'sslclient'));
    const parsed = new X509Certificate(own.cert);
    assert.ok(
      parsed.checkHost('db.example') && parsed.checkIP('fd00::1') && parsed.checkIP('127.0.0.1'),
    );
    const key = readFileSync(ann.key, 'utf8');
    assert.throws(() => writeClientFiles(first, { name: 'ann', directory, days: 1 }), /exists/);
    assert.is(readFileSync(ann.key, 'utf8'), key);
  }),
);

test('a server renews its certificate after a while, and when its secret changes', () => {
  let now = Date.UTC(2030, 0);
  const secret = parseSecret(first);
  const own = ownCertificates({ ...plain, secret }, { wallMillis: () => now });
  const newest = () => own.newest?.() ?? own;
  const before = newest();
  assert.is(newest(), before);
  now += 40 * 86_400_000;
  const renewed = new X509Certificate(newest().cert);
  assert.ok(Date.parse(renewed.validFrom) < now && Date.parse(renewed.validTo) > now);
  secret.change(parseSecret(second));
  assert.is.not(new X509Certificate(newest().cert).issuer, renewed.issuer);
});

test('the log, the status and the metrics show what is open, and when certificates end', () =>
  withDirectory(async (directory) => {
    const warnings: string[] = [];
    const log = { ...silentLog, warn: (_: unknown, text: string) => void warnings.push(text) };
    const options = {
      listen: '127.0.0.1:0',
      data: `${directory}/data`,
      mdns: false,
      tls: true,
      log,
    };
    await using server = await createTestServer({ ...options, secret: first, zookeeperOpen: true });
    const metricsAs = async (name: string, days: number): Promise<string> => {
      const at = mkdtempSync(`${directory}/`);
      const files = writeClientFiles(first, { name, directory: at, days });
      const [ca, cert, key] = [files.ca, files.cert, files.key].map((one) => readFileSync(one));
      const request = get(`https://${server.addresses[0]}/metrics`, { ca, cert, key });
      const [response] = await once(request, 'response');
      return (await response.toArray()).join('');
    };
    const daysLeft = (page: string, of: string): number => {
      const [, seconds] = new RegExp(`expiry_timestamp_seconds{of="${of}"} (.*)`).exec(page) ?? [];
      return Math.round((Number(seconds) - Date.now() / 1000) / 86_400);
    };
    assert.is(daysLeft(await metricsAs('ann', 3), 'client'), 3);
    const page = await metricsAs('bob', 100);
    assert.equal([daysLeft(page, 'client'), daysLeft(page, 'server')], [3, 30]);
    assert.match(page, '\nquorate_open 1\n');
    await using client = await connect({ server });
    const text = (await statusText(await client.status())).replace(/\s+/g, ' ');
    assert.match(text, /authority certificate 2200-01-01; client certificate \S+/);
    assert.match(text, 'WARNING the client certificate expires soon: RENEW IT');
    assert.match(text, /OPEN anyone .* ZooKeeper/);
    assert.is(daysLeft(await metricsAs('ann', 365), 'client'), 100, 'ann has a new one');
    assert.equal(
      warnings.map((line) => line.split(':')[0]),
      ['this server is open', 'the certificate of a client expires soon'],
    );
  }));

testWithEtcd('with tls, etcdctl needs only the files of a user', () =>
  withDirectory(async (directory) => {
    const options = { listen: '127.0.0.1:0', data: `${directory}/data`, mdns: false, tls: true };
    const open = createTestServer({ ...options, open: true });
    assert.match(await open.then(String, String), /tls needs a secret/);
    await using server = await createTestServer({ ...options, secret: first });
    const as = (name: string, secret: string) => {
      const { ca, cert, key } = writeClientFiles(secret, { name, directory, days: 1 });
      const tls = ['--cacert', ca, '--cert', cert, '--key', key, '--command-timeout=30s'];
      return (line: string) =>
        etcdctl(`--endpoints=https://${server.addresses[0]}`, ...tls, ...line.split(' ')).catch(
          String,
        );
    };
    const [root, ann] = [as('root', first), as('ann', first)];
    await root('user add root --no-password');
    await root('auth enable');
    assert.is(await root('put a 1'), 'OK\n');
    assert.match(await ann('put a 1'), 'permission denied');
  }),
);

test.run();
