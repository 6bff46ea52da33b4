/**
 * etcd's own command manages users and roles, and logs in with passwords and with certificates.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { openssl, testWith } from '../../requirements.ts';
import { etcd, etcdctl, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { certify } from '../../support/server/certificates.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const options = { listen: '127.0.0.1:0', mdns: false, bcryptCost: 4 };

/** Makes a function that runs a line of `etcdctl`, and returns what it printed or its error. */
function runner(...first: string[]): (line: string) => Promise<string> {
  return (line) =>
    etcdctl(...first, '--command-timeout=30s', '--dial-timeout=30s', ...line.split(' ')).then(
      (out) => out.trim(),
      ({ stderr }) => /^Error: (.*)/m.exec(stderr)?.[1] ?? stderr,
    );
}

testWithEtcd('etcdctl manages users and roles, and logs in with a password', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ ...options, data });
    const run = runner('--endpoints', server.addresses[0] as string);
    const lines: readonly (readonly [string, string | RegExp])[] = [
      ['user add root:r', 'User root created'],
      // This also adds the role root and grants it.
      ['auth enable', 'Authentication Enabled'],
      ['get shop/a', 'user name is empty'],
      ['--user root:wrong get shop/a', 'authentication failed, invalid user ID or password'],
      ['--user root:r user add ann:a', 'User ann created'],
      ['--user root:r role add shop', 'Role shop created'],
      ['--user root:r role grant-permission shop --prefix readwrite shop/', 'Role shop updated'],
      ['--user root:r user grant-role ann shop', 'Role shop is granted to user ann'],
      ['--user ann:a put shop/a 1', 'OK'],
      ['--user ann:a lock shop/lock echo held', 'held'],
      ['--user ann:a put other 1', 'permission denied'],
      ['--user ann:a user get ann --detail', /Role shop\nKV Read:\n\t\[shop\/, shop0\)/],
      ['--user ann:a user list', 'permission denied'],
      ['--user ann:a endpoint status', '3.7.'],
      ['--user root:r role revoke-permission shop --prefix shop/', 'is revoked from role shop'],
      ['--user ann:a get shop/a', 'permission denied'],
      ['--user root:r user delete root', 'invalid auth management'],
      ['--user root:r auth disable', 'Authentication Disabled'],
      ['--user ann:old get shop/a', 'shop/a\n1'],
    ];
    for (const [line, wanted] of lines) assert.match(await run(line), wanted, line);
  }),
);

testWith(etcd, openssl)('the name in a certificate is a user, unless that is turned off', () =>
  withDirectory(async (directory) => {
    certify(directory, 'ca');
    for (const name of ['server', 'root', 'ann']) certify(directory, name, 'ca');
    const file = (name: string): string => `${directory}/${name}`;
    const tls = { certFile: file('server.crt'), keyFile: file('server.key') };
    const settings = { ...options, ...tls, trustedCaFile: file('ca.crt'), data: file('data') };
    const as = ([address = '']: readonly string[], name: string) =>
      runner(
        `--endpoints=https://${address.replace('127.0.0.1', 'localhost')}`,
        ...[`--cacert=${file('ca.crt')}`, `--cert=${file(name)}.crt`, `--key=${file(name)}.key`],
      );
    {
      await using server = await createTestServer(settings);
      const [root, ann] = [as(server.addresses, 'root'), as(server.addresses, 'ann')];
      await root('user add root:r');
      await root('auth enable');
      assert.is(await root('put a 1'), 'OK');
      assert.match(await ann('get a'), 'permission denied');
      assert.is(await ann('--user root:r get a'), 'a\n1', 'a token comes before a certificate');
      await root('user add ann --no-password');
      await root('user grant-role ann root');
      assert.is(await ann('put a 2'), 'OK');
    }
    await using server = await createTestServer({ ...settings, certUsers: false });
    assert.match(await as(server.addresses, 'root')('get a'), 'user name is empty');
  }),
);

test.run();
