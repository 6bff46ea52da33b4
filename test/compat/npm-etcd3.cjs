/**
 * The program of npm-etcd3.ts. It uses each part of the package `etcd3`, and kills the leader.
 *
 * Usage: node npm-etcd3.cjs LEADER-PID ADDRESS-OF-A-FOLLOWER …
 */

const assert = require('node:assert/strict');
const { on, once } = require('node:events');
const { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError } = require('etcd3');

const [leaderPid, ...hosts] = process.argv.slice(2);
const client = new Etcd3({ hosts });

async function keys() {
  const shop = client.namespace('shop/');
  for (const [key, value] of Object.entries({ a: '2', b: '3', c: '1' }))
    await shop.put(key).value(value);
  assert.deepEqual(await shop.getAll().sort('Value', 'Descend').limit(2).keys(), ['b', 'a']);
  assert.equal(await client.getAll().prefix('shop/').count(), 3);
  const previous = await shop.put('a').value('4').getPrevious();
  assert.equal(await shop.get('a').revision(previous.mod_revision).string(), '2');
  const swap = shop.if('a', 'Value', '==', '4').then(shop.delete().key('b')).else(shop.get('b'));
  assert.equal((await swap.commit()).succeeded, true);
  assert.deepEqual(await shop.getAll().numbers(), { a: 4, c: 1 });
}

/** Transactions that conflict are repeated by the client. None may be lost or applied twice. */
async function count(times) {
  const add = async (tx) => tx.put('count').value(((await tx.get('count').number()) ?? 0) + 1);
  const work = async () => {
    for (let i = 0; i < times; i++) await client.stm({ retries: 1000 }).transact(add);
  };
  await Promise.all([work(), work()]);
}

async function failover() {
  const watcher = await client.watch().key('count').create();
  const changes = on(watcher, 'put');
  const lease = client.lease(30);
  await lease.put('alive').value('yes');
  const lock = await client.lock('door').acquire();
  const election = client.election('vote');
  const first = election.campaign('ann');
  await first.wait();
  const second = election.campaign('bob');
  watcher.on('put', ({ value }) => `${value}` === '20' && process.kill(+leaderPid, 'SIGKILL'));

  await count(50);

  for (let i = 1; i <= 100; i++) assert.equal(`${(await changes.next()).value[0].value}`, `${i}`);
  assert.equal(await client.get('count').number(), 100);
  assert.equal((await lease.keepaliveOnce()).TTL, '30');
  await assert.rejects(client.lock('door').acquire(), EtcdLockFailedError);
  await lock.release();
  await client.lock('door').do(() => undefined);
  assert.equal(await election.leader(), 'ann');
  await Promise.all([once(second, 'elected'), first.resign()]);
  assert.equal(await election.leader(), 'bob');
  await lease.revoke();
  assert.equal(await client.get('alive').exists(), false);
  await assert.rejects(client.put('alive').lease(1).exec(), EtcdLeaseInvalidError);
  assert.equal((await client.cluster.memberList({})).members.length, 3);
}

void keys()
  .then(failover)
  .then(() => process.exit(0));
