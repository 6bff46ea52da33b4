/**
 * A copied id never means another object: ids of leases between the console, the command, the JSON
 * gateways, etcdctl and ZooKeeper's tools, and ids of members beside names that look like ids.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { membersMeantBy } from '../../../../src/core/wire/status/member-reference.ts';
import {
  formatLeaseId,
  formatZooKeeperId,
  type LeaseId,
  leaseIdOf,
  leaseIdsMeantBy,
} from '../../../../src/service/model/lease-id.ts';
import { closeStages } from '../../../support/cli/command-stage.ts';
import { ShellStage } from '../../../support/cli/shell-stage.ts';
import { ConsoleStage } from '../../../support/console/console-stage.ts';

test.after(closeStages);

/** Small ids, any ids, and those whose hexadecimal digits look decimal. */
const anyId = fc
  .oneof(
    fc.bigInt(-300n, 300n),
    fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
    fc.bigInt(1n, 7_999_999_999_999_999n).map((digits) => BigInt(`0x${digits}`)),
    fc.bigInt(1n, 999_999_999_999_999n).map((digits) => -BigInt(`0x${digits}`)),
  )
  .map((whole) => leaseIdOf(whole) as LeaseId);

test('the id that Quorate writes means that lease alone, also to etcdctl', async () => {
  await fc.assert(
    fc.property(anyId, (id) => {
      const text = formatLeaseId(id);
      assert.equal(leaseIdsMeantBy(text), [id]);
      assert.equal(leaseIdsMeantBy(formatZooKeeperId(id)), [id]);
      // etcdctl reads a sign and hexadecimal digits.
      assert.is(BigInt(text.replace(/^-?/, '0x')) * (id < 0 ? -1n : 1n), BigInt(id));
    }),
    { numRuns: 2000 },
  );
});

test('an id from another program means that lease, or is ambiguous', async () => {
  await fc.assert(
    fc.property(anyId, (id) => {
      const inLockKey = id.toString(16);
      for (const text of [String(id), inLockKey]) assert.ok(leaseIdsMeantBy(text).includes(id));
    }),
    { numRuns: 2000 },
  );
  const rows: readonly (readonly [string, readonly LeaseId[]])[] = [
    ['14', [0x14, 14]],
    ['1234567890123456', [0x1234567890123456n, 1_234_567_890_123_456]],
    ['7', [7]],
    ['0000000000000014', [0x14]],
    ['694d77aa9e38260f', [0x694d77aa9e38260fn]],
    ['7587869753155676423', [7587869753155676423n]],
    ['0xffffffffffffffff', [-1]],
    ['9223372036854775808', []],
    ['7.5e+18', []],
    ['', []],
  ];
  for (const [text, ids] of rows) assert.equal(leaseIdsMeantBy(text), ids, text);
});

test('the id in the console revokes that lease, and no other', async () => {
  await using server = await ConsoleStage.start();
  const { client, address } = server;
  const stage = new ShellStage();
  const run = async (line: string) => (await stage.line(`${line} -t ${address}`)).join('|');
  for (const id of [14, 0x14]) {
    await client.put(`of-${id}`, '', { lease: await client.grantLease({ id, ttlMillis: 60_000 }) });
  }
  // As the page writes it.
  const { keys } = await server.json('/console/Get?text', { key: 'of-20' });
  const shown = formatLeaseId(BigInt(keys[0].lease));
  assert.is(shown, '0000000000000014');
  assert.is(await run('lease ls'), `000000000000000e|${shown}`);
  assert.is(JSON.parse(await run('get of-20 --json')).lease, shown);
  assert.is((await server.ask('get_leases', { lease: 14 })).leases[0].lease, keys[0].lease);

  const choice = /two leases: write 0000000000000014 if it is hexadecimal, or 000000000000000e if/;
  const txn = (lease: string) => `txn '{"do": [{"put": "a", "value": "", "lease": ${lease}}]}'`;
  for (const line of ['lease revoke 14', 'put a b --lease 14', 'lease grant --id 14', txn('14')]) {
    assert.match(await run(line), choice, line);
  }
  assert.match((await server.json('/v3/lease/revoke', { ID: shown })).message, 'decimal');
  assert.match((await server.json('/v1/revoke-lease', { lease: shown })).message, 'decimal');
  const wrapped = String(2n ** 64n + 14n);
  assert.match((await server.json('/v3/lease/revoke', { ID: wrapped })).message, '64 bits');

  await run(txn(`"${shown}"`));
  const ifOwned = `txn '{"if": [{"keys": "a", "lease": {"not": "${shown}"}}]}'`;
  assert.is(JSON.parse(await run(ifOwned)).succeeded, false);
  assert.is(await run(`lease revoke ${shown}`), `lease ${shown} revoked, 2 keys deleted`);
  assert.is((await client.get('of-14'))?.lease, 14);
  for (const line of [`lease revoke ${shown}`, `lease info ${shown}`, `put a b --lease ${shown}`]) {
    assert.match(await run(line), `lease ${shown} does not exist`, line);
  }
});

test('a text that could be the name of one member and the id of another finds neither', () => {
  const members = [
    { id: 1, name: '2' },
    { id: 2, name: 'b' },
    { id: 3, name: '3' },
    { id: 9, name: 'b' },
    { id: 12, name: '5' },
  ];
  const rows: readonly (readonly [string, readonly number[] | string])[] = [
    ['2', '"2" could be a name or an id: write id:1 for the server named 2, or id:2'],
    // A member that was removed may have had this id.
    ['5', '"5" could be a name or an id: write id:12 for the server named 5, or id:5'],
    ['id:2', [2]],
    ['1', [1]],
    ['3', [3]],
    ['b', [2, 9]],
    ['id:5', []],
    ['0000000000000012', []],
  ];
  for (const [text, expected] of rows) {
    const found = membersMeantBy(text, members);
    assert.equal('code' in found ? found.message : found.map(({ id }) => id), expected, text);
  }
});

test('every request about a member rejects a name that looks like an id', async () => {
  await using server = await ConsoleStage.start({ id: '2', console: 'write' });
  const { client } = server;
  const requests = ['why', 'transferLeader', 'leave', 'removeMember', 'drain', 'undrain'] as const;
  for (const request of requests) {
    const outcome = await client[request]('2').catch((error: Error) => error.message);
    assert.match(String(outcome), 'could be a name or an id', request);
  }
  assert.match(String(await client.canStop(['2']).catch(String)), 'could be a name or an id');
  assert.is((await client.why('id:1')).name, '2');
  assert.match((await server.json('/console/TransferLeader', { name: 'id:1' })).message, /^2 /);
});

test.run();
