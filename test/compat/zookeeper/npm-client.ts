/**
 * The package `node-zookeeper-client` of npm. Its own tests use no server. Here it is connected to
 * the leader when that is killed, and must continue its session and its watches.
 */

import type { EventEmitter } from 'node:events';
import { once } from 'node:events';
import { promisify } from 'node:util';
import zookeeper from 'node-zookeeper-client';
import * as assert from 'uvu/assert';
import { within } from '../../support/process/servers.ts';
import type { Check } from '../stage.ts';
import { ask } from './programs.ts';

/** Calls a function that takes a callback. */
function called<T>(call: (done: (error: unknown, result: T) => void) => unknown): Promise<T> {
  return within(60_000, `${call}`, promisify(call)() as Promise<T>);
}

export const npmClient: Check = {
  needs: [],
  run: async (stage) => {
    const leader = await stage.servers.leader();
    const client = zookeeper.createClient(leader.address, { sessionTimeout: 40_000 });
    const connected = () => within(60_000, 'a session', once(client as EventEmitter, 'connected'));
    client.connect();
    await connected();
    try {
      const [tea, { EPHEMERAL_SEQUENTIAL }] = [Buffer.from('tea'), zookeeper.CreateMode];
      await called((done) => client.mkdirp('/shop/orders', done));
      const own = await called<string>((done) =>
        client.create('/shop/n', EPHEMERAL_SEQUENTIAL, done),
      );
      assert.is(own, '/shop/n0000000001');
      const write = (version: number) =>
        client.transaction().check('/shop', version).setData('/shop', tea);
      // This client takes version 0 for any version.
      await called((done) => write(0).commit(done));
      await called((done) => write(1).commit(done));
      const rejected = await called((done) => write(1).commit(done)).catch(({ name }) => name);
      assert.is(rejected, 'BAD_VERSION');
      const events: string[] = [];
      await called((done) => client.getData('/shop', ({ name }) => events.push(name), done));
      await stage.withoutLeader(async () => {
        await stage.servers.leader();
        assert.is((await ask(stage, { op: 'setData', path: '/shop', data: 'milk' })).error, 0);
      });
      await stage.until('the missed event', () => events.join() === 'NODE_DATA_CHANGED');
      const stat = await called<zookeeper.Stat>((done) => client.exists(own, done));
      assert.equal(stat.ephemeralOwner, client.getSessionId());
    } finally {
      client.close();
    }
    return 'its session, its ephemeral node and its watch outlived the leader';
  },
};
