/**
 * Calls that use each RPC and field of etcd's API. They run on Quorate and on etcd. Where answers
 * cannot be equal, such as ids of members, they are checked here.
 */

import * as assert from 'uvu/assert';

/** A message as JSON. */
// biome-ignore lint/suspicious/noExplicitAny: fields.ts describes these messages, and checks them.
export type Json = Record<string, any>;

/** A server under test. */
export interface Gateway {
  /** @param count of the responses of a stream @returns the last response, or the error */
  ask(rpc: string, request?: Json, count?: number): Promise<Json>;
  token: string;
}

const b = (text: string): string => Buffer.from(text).toString('base64');
const all = { key: b('a'), range_end: b('z') };
const put = (key: string, value: string): Json => ({ key: b(key), value: b(value) });

async function keys({ ask }: Gateway): Promise<void> {
  await ask('LeaseGrant', { TTL: 600, ID: 7 });
  await ask('Put', put('a', '3'));
  await ask('Put', { ...put('b', '1'), lease: 7 });
  await ask('Put', put('c', '2'));
  await ask('Put', { ...put('b', '4'), ignore_lease: true, prev_kv: true });
  await ask('Put', { key: b('a'), ignore_value: true });
  await ask('Range', { ...all, sort_order: 'DESCEND', sort_target: 'VALUE', limit: 2 });
  await ask('Range', { ...all, revision: 3, keys_only: true, serializable: true });
  await ask('Range', { ...all, count_only: true });
  await ask('Range', { ...all, min_mod_revision: 5, max_mod_revision: 5 });
  await ask('Range', { ...all, min_create_revision: 3, max_create_revision: 3 });
  const compares = [
    { key: b('a'), target: 'VERSION', version: 2 },
    { ...all, target: 'CREATE', result: 'LESS', create_revision: 4 },
    { key: b('a'), target: 'MOD', result: 'GREATER', mod_revision: 6 },
    { key: b('a'), target: 'VALUE', value: b('3') },
    { key: b('b'), target: 'LEASE', lease: 7 },
  ];
  const nested = compares.map((one) => ({ request_txn: { compare: [one] } }));
  await ask('Txn', {
    success: [{ request_put: put('d', '5') }, { request_range: all }, ...nested],
  });
  await ask('Txn', { compare: compares, failure: [{ request_delete_range: { key: b('d') } }] });
  await ask('DeleteRange', { key: b('c'), range_end: b('z'), prev_kv: true });
  await ask('HashKV', { revision: 6 });
  await ask('Hash');
}

async function watches({ ask }: Gateway): Promise<void> {
  const watch = (request: Json, count: number) => ask('Watch', { create_request: request }, count);
  await watch({ ...all, start_revision: 9, prev_kv: true, watch_id: 5 }, 2);
  await watch({ key: b('c'), start_revision: 2, filters: ['NOPUT'] }, 2);
  await watch({ key: b('b'), range_end: b('a') }, 1);
  await ask('Compact', { revision: 4, physical: true });
  await ask('Range', { ...all, revision: 3 });
  await watch({ ...all, start_revision: 3 }, 2);
  await ask('HashKV');
}

async function leasesAndLocks({ ask }: Gateway): Promise<void> {
  await ask('LeaseKeepAlive', { ID: 7 }, 1);
  const { TTL } = await ask('LeaseTimeToLive', { ID: 7, keys: true });
  assert.ok(TTL > 400 && TTL <= 600);
  await ask('LeaseLeases');
  const { key } = await ask('Lock', { name: b('door'), lease: 7 });
  await ask('Unlock', { key });
  const name = b('vote');
  const { leader } = await ask('Campaign', { name, lease: 7, value: b('1') });
  await ask('Proclaim', { leader, value: b('2') });
  await ask('Observe', { name }, 1);
  await ask('Leader', { name });
  await ask('Resign', { leader });
  await ask('Leader', { name });
  await ask('LeaseRevoke', { ID: 7 });
  await ask('Range', all);
}

async function members({ ask }: Gateway): Promise<void> {
  const { header, members: list } = await ask('MemberList', { linearizable: true });
  const own = header.member_id;
  assert.equal([list[0].ID, list[0].name], [own, 'default']);
  assert.is((await fetch(`${list[0].clientURLs[0]}/version`)).status, 200);
  const { member } = await ask('MemberAdd', { peerURLs: ['http://127.0.0.1:1'], isLearner: true });
  const peerURLs = ['http://127.0.0.1:2'];
  const updated = await ask('MemberUpdate', { ID: own, peerURLs });
  assert.equal(updated['members'].find(({ ID }: Json) => ID === own).peerURLs, peerURLs);
  await ask('MemberPromote', { ID: own });
  await ask('MemberRemove', { ID: member.ID });
  await ask('MoveLeader', { targetID: own });

  await ask('Alarm', { action: 'ACTIVATE', memberID: 5, alarm: 'NOSPACE' });
  await ask('Put', put('a', '1'));
  const status = await ask('Status');
  assert.equal([status['leader'], status['raftTerm']], [own, status['header'].raft_term]);
  assert.is(status['header'].cluster_id, header.cluster_id);
  await ask('Alarm', { action: 'DEACTIVATE', memberID: 5, alarm: 'NOSPACE' });
  await ask('Defragment');
  // So that a snapshot has several parts.
  await ask('Put', put('large', 'x'.repeat(200_000)));
  await ask('Snapshot', {}, 1);
}

/** Made by bcrypt of the password `hashed`. */
const hashedPassword = b('$2b$04$erCG0Kk6czeci6SOPy.bGeW/RV/4ThJ8j5NvIOGdnj.pjTPRtX2Zq');

async function users(gateway: Gateway): Promise<void> {
  const { ask } = gateway;
  await ask('UserAdd', { name: 'root', password: 'old', hashedPassword });
  await ask('UserAdd', { name: 'ann', options: { no_password: true } });
  await ask('UserChangePassword', { name: 'root', password: 'new' });
  for (const name of ['root', 'writer']) await ask('RoleAdd', { name });
  await ask('UserGrantRole', { user: 'root', role: 'root' });
  await ask('UserGrantRole', { user: 'ann', role: 'writer' });
  await ask('RoleGrantPermission', { name: 'writer', perm: { permType: 'WRITE', ...all } });
  await ask('RoleGet', { role: 'writer' });
  await ask('UserGet', { name: 'ann' });
  await ask('AuthEnable');
  await ask('Range', all);
  const logIn = async (password: string): Promise<void> => {
    gateway.token = '';
    gateway.token = (await ask('Authenticate', { name: 'root', password }))['token'];
  };
  await logIn('new');
  await ask('AuthStatus');
  await ask('UserChangePassword', { name: 'root', hashedPassword });
  await logIn('hashed');
  await ask('AuthDisable');
  gateway.token = '';
  await ask('RoleRevokePermission', { role: 'writer', ...all });
  await ask('RoleGet', { role: 'writer' });
  await ask('UserRevokeRole', { name: 'ann', role: 'writer' });
  await ask('UserGet', { name: 'ann' });
  await ask('UserDelete', { name: 'ann' });
  await ask('RoleDelete', { role: 'writer' });
  await ask('UserList');
  await ask('RoleList');
}

/** Makes all calls. The server must be new, and have the name `default`. */
export async function callEverything(gateway: Gateway): Promise<void> {
  for (const part of [keys, watches, leasesAndLocks, members, users]) await part(gateway);
}
