/**
 * Snapshots that etcd itself wrote: a cluster that is restored from one answers like etcd. Files
 * that it cannot hold, and damaged ones, are rejected with one line.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { etcdStorage } from '../../../src/addons/etcd/files/etcd-storage.ts';
import { BulkRows } from '../../../src/addons/etcd/migrate/bulk-rows.ts';
import { importEtcd } from '../../../src/addons/etcd/migrate/etcd-import.ts';
import { restoreEtcd } from '../../../src/addons/etcd/migrate/etcd-restore.ts';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import { MachineRestoring } from '../../../src/service/state/restoring.ts';
import { withStoreIn } from '../../../src/service/tools/temporary-store.ts';
import { RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { Contents } from './contents.ts';

const quiet = (): void => {};
const small = { segmentBytesMax: 1 << 20 };
const compacted = 'etcdserver: mvcc: required revision has been compacted';

type Use = (stage: { directory: string; etcd: RealEtcd; theirs: Contents }) => Promise<void>;

function withEtcd(use: Use): Promise<void> {
  return withDirectory(async (directory) => {
    await using etcd = await RealEtcd.start(`${directory}/etcd`);
    using theirs = new Contents(etcd.address);
    await use({ directory, etcd, theirs });
  });
}

/** The message of a rejection; empty if there is none. */
function rejection(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => '',
    (error: unknown) => {
      if (!(error instanceof QuorateError)) throw error;
      assert.not.match(error.message, '\n');
      return error.message;
    },
  );
}

testWithEtcd('keys, history and leases are those of etcd, and revisions only rise', () =>
  withEtcd(async ({ directory, etcd, theirs }) => {
    await theirs.putMany('K', 3, 'x'.repeat(100));
    await theirs.random(1, 150);
    await theirs.put('large', new Uint8Array(100_000).fill(7), await theirs.grant(500));
    const first = await theirs.revision();
    await theirs.compact(first);
    await theirs.random(2, 100);
    const last = await theirs.revision();
    const leases = await theirs.leases();
    const history = await theirs.events(first, last);
    await etcd.ctl('snapshot', 'save', `${directory}/db`);
    await theirs.put('lost', '');

    const data = `${directory}/quorate`;
    const { revision } = await restoreEtcd(`${directory}/db`, { data, ...small }, quiet);
    await using server = await createTestServer({ data });
    using ours = new Contents(server.addresses[0] as string);
    assert.is(await ours.keys(), await theirs.keys(last));
    for (let at = first - 1; at <= last; at++)
      assert.is(await ours.keys(at), await theirs.keys(at));
    assert.is(await ours.events(first, last), history);
    assert.equal(await ours.leases(), leases);

    assert.ok(revision > last + 1e11);
    await ours.put('new', '');
    assert.match(await ours.events(last + 1, revision + 1), `"mod_revision":${revision + 1}`);
    // These clients have seen the key that is lost.
    assert.is(await ours.keys(last + 1), compacted);
    assert.is(await ours.events(last + 2, revision + 1), `compacted ${revision}`);
  }),
);

testWithEtcd('keys or values beyond the limits are rejected', () =>
  withEtcd(async ({ directory, etcd, theirs }) => {
    const data = `${directory}/quorate`;
    const restore = async (words = {}): Promise<string> => {
      await etcd.ctl('snapshot', 'save', `${directory}/db`);
      return rejection(restoreEtcd(`${directory}/db`, { data, ...small, ...words }, quiet));
    };
    await theirs.put(`long\n${'k'.repeat(2 ** 21 - 4)}`, '');
    assert.match(
      await restore(),
      /^key "long k+…" has 2097153 bytes, and Quorate allows 2097152: delete/,
    );
    await etcd.ctl('del', '--prefix', 'long');
    await theirs.compact(await theirs.revision());
    await theirs.put('large', new Uint8Array(4 * 1024 * 1024 + 1));
    assert.match(await restore(), /^the value of key "large" has 4194305 bytes/);
    await theirs.put('large', '');
    await theirs.compact(await theirs.revision());
    assert.match(await restore({ replaces: [] }), /omit --replace/);
    assert.not.ok(fs.existsSync(data));
    assert.is(await restore(), '');
  }),
);

testWithEtcd('an import through a store gives the same keys, and keeps few in memory', () =>
  withEtcd(async ({ directory, etcd, theirs }) => {
    await theirs.random(5, 300);
    const file = `${directory}/db`;
    await etcd.ctl('snapshot', 'save', file);
    const hashWith = async (rows: BulkRows) => {
      const { machine, summary } = await importEtcd(file, quiet, rows);
      return { summary, hash: [...etcdStorage.hash(machine, summary.revision)].at(-1) };
    };
    const inMemory = new BulkRows();
    const expected = await hashWith(inMemory);
    await withStoreIn(directory, async (store) => {
      const rows = new BulkRows(store, 1000);
      assert.equal(await hashWith(rows), expected);
      const [kept, all] = [rows.unwrittenBytes, inMemory.unwrittenBytes];
      assert.ok(kept < all / 2, `${kept} of ${all} bytes are in memory`);
    });
  }),
);

testWithEtcd('a damaged or hostile file gives an error, or a state that a server can load', () =>
  withEtcd(async ({ directory, etcd, theirs }) => {
    await theirs.random(3, 200);
    await theirs.putMany('', 1, '');
    await theirs.compact((await theirs.revision()) - 20);
    const file = `${directory}/db`;
    await etcd.ctl('snapshot', 'save', file);
    const whole = fs.readFileSync(file);
    const pages = whole.subarray(0, -32);
    const read = (...parts: Uint8Array[]): Promise<string> => {
      fs.writeFileSync(file, Buffer.concat(parts));
      return rejection(
        importEtcd(file, quiet).then(({ machine }) => {
          const frozen = machine.freeze();
          const restoring = new MachineRestoring(frozen);
          for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
          restoring.finish();
        }),
      );
    };
    const hashed = (bytes: Buffer) => read(bytes, createHash('sha256').update(bytes).digest());
    assert.is(await hashed(pages), '');
    assert.match(await read(pages), /no SHA-256/);
    assert.match(await read(whole.with(9000, (whole[9000] as number) ^ 1)), /SHA-256 is wrong/);

    // Each branch leads to itself.
    const circle = Buffer.from(pages);
    const pageBytes = pages.readUInt32LE(24);
    for (let at = 2 * pageBytes; at < circle.length; at += pageBytes) {
      if (circle.readUInt16LE(at + 8) === 1) circle.copy(circle, at + 24, at, at + 8);
    }
    assert.match(await hashed(circle), /too high|used twice/);

    const rng = new Rng(1);
    const used = [...pages.keys()].filter((at) => pages[at] !== 0);
    const outcomes = new Set<string>();
    for (let round = 0; round < 400; round++) {
      const changed = Buffer.from(pages);
      for (let left = 4; left > 0; left--) {
        const at = (used[rng.below(used.length)] as number) + rng.below(2);
        changed[at] = rng.below(2) === 0 ? rng.below(256) : (changed[at] as number) ^ 1;
      }
      outcomes.add((await hashed(changed)).replace(/\d+/g, ''));
    }
    assert.ok(outcomes.has('') && outcomes.size > 6, [...outcomes].join('\n'));
  }),
);

test.run();
