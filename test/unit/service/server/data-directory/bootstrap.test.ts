/**
 * The data directory of a server that creates with others, and the cluster of one: what is signed
 * comes back, binds the directory to its name and cluster, and can be looked at.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../../../../src/core/base/node-clock.ts';
import { bootstrapRecord } from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { DiskError } from '../../../../../src/core/storage/disk/disk.ts';
import type { SignedBootstrap } from '../../../../../src/core/wire/bootstrap-record.ts';
import {
  bootstrapAlone,
  randomHex,
  sha256,
} from '../../../../../src/service/server/data-directory/bootstrap.ts';
import {
  type OpenDirectory,
  openDataDirectory,
} from '../../../../../src/service/server/data-directory/data-directory.ts';
import { inspectDirectory } from '../../../../../src/service/tools/verify/inspect.ts';
import { messageOf } from '../../../../support/caught-errors.ts';
import { withDirectory } from '../../../../support/server/with-directory.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const other = { peerId: 'zz', incarnation: '0123456789abcdef', name: 'b' };

function open(directory: string, serverName = 'a', clusterName = 'test'): Promise<OpenDirectory> {
  const deps = { clock: nodeClock, log: new EventLog(), fatal: assert.unreachable };
  return openDataDirectory({ path: directory, serverName, clusterName }, deps);
}

function done(work: (done: (error: DiskError | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    work((error) => (error === null ? resolve() : reject(new Error(error.message))));
  });
}

/** Opens, signs, closes. */
async function sign(directory: string): Promise<SignedBootstrap> {
  const location = await open(directory);
  const { incarnation } = location.identity;
  const self = { peerId: 'aa', incarnation, name: 'a' };
  const record = bootstrapRecord('test', [self, other], randomHex());
  const signed = { record, signatures: [{ peerId: 'aa', signature: 'beef' }] };
  await done((end) => location.saveBootstrap(signed, end));
  await location.close();
  return signed;
}

test('what is signed comes back, and binds the directory to its name and its cluster', () =>
  withDirectory(async (directory) => {
    const signed = await sign(directory);
    const location = await open(directory);
    assert.equal(location.signed, signed);
    await location.close();
    assert.match(await messageOf(open(directory, 'x', 'test')), /was used by server "a", not "x"/);
    assert.match(
      await messageOf(open(directory, 'a', 'x')),
      /was used to create cluster "test", not "x"/,
    );
  }));

test('a new incarnation makes it void, and only then may the directory have another name', () =>
  withDirectory(async (directory) => {
    await sign(directory);
    const location = await open(directory);
    const incarnation = randomHex();
    await done((end) => location.saveIncarnation(incarnation, end));
    assert.is(location.identity.incarnation, incarnation);
    await location.close();
    const anew = await open(directory, 'x');
    assert.is(anew.signed, null);
    assert.is(anew.identity.incarnation, incarnation);
    // The place is written with the incarnation that the directory has now.
    const place = { clusterName: 'test', clusterId: 'feed', memberId: 4, joinIndex: 4 };
    await done((end) => anew.saveMembership(place, end));
    await anew.close();
    const member = await open(directory, 'x');
    assert.equal(member.identity.membership, place);
    assert.is(member.identity.incarnation, incarnation);
    await member.close();
  }));

test('a damaged file is rejected, with what to do', () =>
  withDirectory(async (directory) => {
    await sign(directory);
    fs.truncateSync(`${directory}/bootstrap.json`, 20);
    const message = await messageOf(open(directory, 'a', 'test'));
    assert.match(
      message,
      /bootstrap\.json: damaged; move the directory away and start this server again/,
    );
    const rows: unknown[] = [];
    assert.is(await inspectDirectory(directory, (row) => rows.push(row['type'])), false);
    assert.equal(rows, ['damage']);
  }));

test('a damaged file keeps no member from its cluster, nor anyone who was evicted', () =>
  withDirectory(async (directory) => {
    await sign(directory);
    const location = await open(directory);
    const place = { clusterName: 'test', clusterId: 'feed', memberId: 1, joinIndex: 0 };
    await done((end) => location.saveMembership(place, end));
    await location.close();
    fs.truncateSync(`${directory}/bootstrap.json`, 20);
    const member = await open(directory);
    assert.equal(member.identity.membership, place);
    assert.is(member.signed, null);
    await member.setAside(place);
    await member.close();
    const anew = await open(directory);
    assert.is(anew.membership, null);
    await anew.close();
  }));

test('inspect shows who has signed, before there is a log', () =>
  withDirectory(async (directory) => {
    const { record } = await sign(directory);
    const rows: Readonly<Record<string, unknown>>[] = [];
    assert.ok(await inspectDirectory(directory, (row) => rows.push(row)));
    assert.is(rows.length, 1);
    assert.is(rows[0]?.['type'], 'bootstrap');
    const [first, second] = record.bootstrapMembers;
    assert.equal(rows[0]?.['bootstrapMembers'], [
      { ...first, signed: true },
      { ...second, signed: false },
    ]);
  }));

test('a cluster of one is created by the same record, and no two are alike', () => {
  const bootstrapMember = { peerId: 'aa', incarnation: '0123456789abcdef', name: 'a' };
  const one = bootstrapAlone('test', bootstrapMember);
  assert.match(one.membership.clusterId, /^[0-9a-f]{64}$/);
  assert.is.not(
    one.membership.clusterId,
    bootstrapAlone('test', bootstrapMember).membership.clusterId,
  );
  assert.is(one.membership.memberId, 1);
  assert.is(one.base.index, 1);
  assert.equal(one.base.configuration.voters, [1]);
  assert.equal(one.base.configuration.members, [{ id: 1, ...bootstrapMember }]);
  assert.is(sha256(new Uint8Array(0)).slice(0, 8), 'e3b0c442');
});

test.run();
