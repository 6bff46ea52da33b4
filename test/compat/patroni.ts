/**
 * Patroni with two PostgreSQL servers. A failover of Quorate must not change the primary, and a
 * failover of PostgreSQL must work while a server of Quorate is dead.
 */

import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { isDeepStrictEqual, promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { freePort } from '../support/process/free-port.ts';
import type { Check, Stage } from './stage.ts';
import { ask } from './zookeeper/programs.ts';

/** PostgreSQL does not run as root. This is the user `nobody`. */
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

/** Patroni's name for the protocol. */
type Store = 'etcd3' | 'zookeeper';

/** A value that changes whenever a key of Patroni is written. */
async function stateOf(stage: Stage, store: Store, name: string): Promise<unknown> {
  const path = `/service/shop/${name}`;
  if (store === 'zookeeper') return (await ask(stage, { op: 'exists', path })).stat;
  return (await stage.servers.client()).get(path);
}

/** Starts Patroni, which starts PostgreSQL. */
async function startNode(stage: Stage, name: string, store: Store) {
  const [api, port] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const data = stage.path(name);
  const settings = {
    scope: 'shop',
    name,
    [store]: { hosts: stage.addresses },
    restapi: { listen: api, connect_address: api },
    bootstrap: {
      dcs: { ttl: 20, loop_wait: 1, retry_timeout: 5 },
      pg_hba: ['host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'],
    },
    postgresql: {
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
      data_dir: data,
      pgpass: `${data}.pgpass`,
      authentication: { superuser: { username: 'admin' }, replication: { username: 'admin' } },
      parameters: { unix_socket_directories: '', fsync: 'off' },
    },
  };
  fs.writeFileSync(`${data}.yaml`, JSON.stringify(settings));
  const patroni = stage.start(name, ['patroni', `${data}.yaml`], user);
  const psql = ['-h', '127.0.0.1', '-p', `${port}`, '-U', 'admin', '-At', 'postgres', '-c'];
  return {
    is: async (role: string) => (await fetch(`http://${api}/${role}`)).status === 200,
    sql: async (text: string) => (await promisify(execFile)('psql', [...psql, text])).stdout,
    /** As if its machine had failed. */
    kill: () => {
      patroni.kill('SIGKILL');
      process.kill(
        Number.parseInt(fs.readFileSync(`${data}/postmaster.pid`, 'utf8'), 10),
        'SIGQUIT',
      );
    },
  };
}

export const patroni = (store: Store): Check => ({
  needs: ['patroni', 'postgres'],
  serverFlags: user.uid === undefined ? [] : ['--local-accounts', `${user.uid}`],
  run: async (stage) => {
    fs.chmodSync(stage.servers.directory, 0o777);
    const first = await startNode(stage, 'first', store);
    await stage.until('a primary', () => first.is('primary'));
    const second = await startNode(stage, 'second', store);
    await first.sql("create table orders as select 'tea' as item");
    const items = (): Promise<string> => second.sql('select * from orders');
    await stage.until('a replica', async () => (await items()) === 'tea\n');
    const holder = await stateOf(stage, store, 'leader');
    assert.ok(holder);
    await stage.withoutLeader(async () => {
      await first.sql("insert into orders values ('milk')");
      // The primary reports its new position only while it holds the lock.
      const status = await stateOf(stage, store, 'status');
      await stage.until('a report', async () => {
        await first.sql('create temporary table busy as select 1');
        return !isDeepStrictEqual(await stateOf(stage, store, 'status'), status);
      });
      assert.equal(await stateOf(stage, store, 'leader'), holder, 'the primary has stayed');
      await stage.until('replication', async () => (await items()) === 'tea\nmilk\n');
      first.kill();
      await stage.until('a new primary', () => second.is('primary'));
      await stage.until('a write', async () => (await second.sql('create table more ()')) !== '');
    });
    assert.is(await items(), 'tea\nmilk\n');
    return 'the primary stayed when the leader was killed, and the replica took over after it';
  },
});
