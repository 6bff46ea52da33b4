/**
 * Users, roles and passwords move from etcd to Quorate and back, and both enforce them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { restoreEtcd } from '../../../src/addons/etcd/migrate/etcd-restore.ts';
import { type MirrorState, mirror } from '../../../src/addons/etcd/migrate/mirror.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { AuthClient, bytes } from '../../support/etcd/auth-client.ts';
import { etcdctl, RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** The last two sort differently by bytes and by UTF-16. */
const names = ['ann', '\u{1F600}', '\uFF21'];

/** What users see and may do. */
async function rights(address: string, users: readonly string[]): Promise<readonly unknown[]> {
  using client = new AuthClient(address);
  const seen: unknown[] = [await client.outcome('KV/Range', { key: bytes('ann/a') })];
  for (const name of ['ann', 'cert']) {
    seen.push(await client.outcome('Auth/Authenticate', { name, password: '' }));
  }
  for (const name of users) {
    await client.logIn(name);
    seen.push((await client.ask('Auth/UserGet', { name })).messages[0]?.['roles']);
    seen.push((await client.ask('Auth/RoleGet', { role: name })).messages[0]?.['perm']);
    for (const key of [`${name}/a`, 'one', 'one/', 'z'].map(bytes)) {
      seen.push(await client.outcome('KV/Range', { key }), await client.outcome('KV/Put', { key }));
    }
  }
  return seen;
}

testWithEtcd('users have the same passwords and permissions there, and back', () =>
  withDirectory(async (directory) => {
    await using old = await RealEtcd.start(`${directory}/old`, { 'bcrypt-cost': '4' });
    using root = await new AuthClient(old.address).enable(...names);
    await root.must('Auth/UserAdd', { name: 'cert', options: { no_password: true } });
    const more = [
      { permType: 1, key: bytes('one') },
      { permType: 0, key: bytes('y'), range_end: bytes('\0') },
    ];
    for (const perm of more) await root.must('Auth/RoleGrantPermission', { name: 'ann', perm });
    await old.ctl('--user', "root:root's", 'snapshot', 'save', `${directory}/there`);
    const before = await rights(old.address, names);
    assert.ok(
      ['ok', 'permission denied', 'user name is empty'].every((one) => before.includes(one)),
    );

    const data = `${directory}/quorate`;
    await restoreEtcd(`${directory}/there`, { data, segmentBytesMax: 1 << 20 }, () => undefined);
    await using server = await createTestServer({
      data,
      bcryptCost: 4,
    });
    const [address = ''] = server.addresses;
    assert.equal(await rights(address, names), before);

    using ours = await new AuthClient(address).logIn('root');
    await ours.addUser('new');
    const save = ['snapshot', 'save', `${directory}/back`];
    await etcdctl('--endpoints', address, '--user', "root:root's", ...save);
    await using etcd = await RealEtcd.restore(`${directory}/back`);
    assert.equal(
      await rights(etcd.address, [...names, 'new']),
      await rights(address, [...names, 'new']),
    );
  }),
);

testWithEtcd('the mirror logs in', () =>
  withDirectory(async (directory) => {
    await using etcd = await RealEtcd.start(`${directory}/etcd`, { 'bcrypt-cost': '4' });
    using root = await new AuthClient(etcd.address).enable();
    await root.must('Lease/LeaseGrant', { ID: 7, TTL: 600 });
    await root.must('KV/Put', { key: bytes('a'), value: bytes('1'), lease: 7 });
    await using server = await createTestServer({
      listen: '127.0.0.1:0',
      data: `${directory}/data`,
      mdns: false,
    });
    await using client = await connect({ server });
    const from = { url: `http://${etcd.address}`, user: { name: 'root', password: "root's" } };
    const report = ({ state }: MirrorState): boolean => state !== 'ready' && state !== 'waiting';
    await mirror(client, { from, mayOverwrite: false, idleMillis: 0, report });
    assert.is((await client.get('a'))?.lease, 7);
  }),
);

test.run();
