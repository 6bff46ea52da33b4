/**
 * Leases: tables of what is done to them and what comes of it, the life of a lease from reading to
 * reading, and random courses against a model that looks at every lease each time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { ByteText } from '../../../../../src/core/base/text/byte-text.ts';
import type { LeaseId } from '../../../../../src/service/model/lease-id.ts';
import {
  leasesMax,
  leaseTtlMillisMax,
  leaseTtlMillisMin,
} from '../../../../../src/service/model/limits.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import type { LeaseCommand } from '../../../../../src/service/state/commands/lease-commands.ts';
import { KeyValues } from '../../../../../src/service/state/keys/key-values.ts';
import { Leases } from '../../../../../src/service/state/leases/leases.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import type { RowsOf } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { LeaseModel } from '../../../../sim/models/lease-model.ts';
import { outcome } from '../../../../support/state/fixtures.ts';
import { rowsHash } from '../../../../support/state/state-hash.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

/** Leases, and a store for their keys. */
class Stage {
  readonly store: KeyValues = new KeyValues({
    rows: new Rows(),
    leases: { detached: (id) => this.leases.detached(id), detachedMany: () => {} },
  });
  leases: Leases = this.#newLeases();
  index = 100;
  term = 3;

  do(command: LeaseCommand): Reply {
    this.index += 1;
    const meta = { index: this.index, term: this.term, timeMillis: 0 };
    return this.leases.apply(meta, command);
  }

  /** Ten seconds, unless it is said otherwise. */
  grant(lease = 0, ttlMillis = 10_000): Reply {
    return this.do({ op: 'grantLease', tag: null, lease, ttlMillis });
  }

  revoke(lease: number): Reply {
    return this.do({ op: 'revokeLease', tag: null, lease });
  }

  renew(...leases: number[]): readonly number[] {
    const reply = this.do({ op: 'renewLeases', leases });
    return reply.kind === 'leasesRenewed' ? reply.ttls : [];
  }

  /** @returns how many leases ended, or the code of an error. */
  read(leaseMillis: number, term = this.term): number | string {
    const reply = this.do(timeCheckpoint(leaseMillis, term));
    return reply.kind === 'leasesExpired' ? reply.leases : outcome(reply);
  }

  /** The first checkpoint after an outage. */
  resume(leaseMillis: number, graceMillis: number): void {
    this.do({ ...timeCheckpoint(leaseMillis, this.term), graceMillis });
  }

  put(key: ByteText, lease: LeaseId): void {
    this.store.put(key, new Uint8Array(0), lease);
    this.store.commit();
  }

  /** What went, revision by revision. */
  get gone(): ByteText[][] {
    const byRevision = new Map<number, ByteText[]>();
    for (let at = 1; at < this.store.history.end; at++) {
      const { key, version, modRevision } = this.store.reader.changeAt(at).now;
      if (version > 0) continue;
      byRevision
        .set(modRevision, byRevision.get(modRevision) ?? [])
        .get(modRevision)
        ?.push(key);
    }
    return [...byRevision.values()];
  }

  hash(): string {
    return rowsHash(this.leases.freeze().rows);
  }

  /** The leases, made again of their rows. */
  restore(): void {
    const leases = this.#newLeases();
    for (const row of this.leases.freeze().rows) leases.restore(row as RowsOf<'leases'>);
    this.leases = leases;
  }

  #newLeases(): Leases {
    return new Leases({
      store: this.store,
      streams: { addTimeCheckpoint: () => {} },
      groups: { heldCount: () => 0, release: () => {} },
      znodes: { release: () => {}, ephemeralLoadOf: () => 0 },
      timed: [],
    });
  }
}

test('a lease has the number asked for, or one that is free', () => {
  const stage = new Stage();
  const numbers = [0, 7, 0, 105, 106, 0, 0].map((lease) => {
    const reply = stage.grant(lease);
    return reply.kind === 'leaseGranted' ? reply.lease : outcome(reply);
  });
  // By itself a lease has the number of its entry, or the next that is free.
  assert.equal(numbers, [101, 7, 103, 105, 106, 107, 108]);
  assert.is(outcome(stage.grant(7)), 'CONFLICT');
  assert.equal(stage.leases.list(0, 3), [7, 101, 103]);
  assert.equal(stage.leases.list(103, 10), [105, 106, 107, 108]);
  assert.equal(stage.leases.list(0, 0), []);
});

test('numbers asked for in the way of those given are skipped once', () => {
  const stage = new Stage();
  for (let lease = 1000; lease < 200_000; lease++) stage.leases.grant(lease, 1000, 0);
  stage.index = 999;
  let looks = 0;
  const exists = stage.leases.exists.bind(stage.leases);
  stage.leases.exists = (id) => {
    looks += 1;
    return exists(id);
  };
  for (let i = 0; i < 2000; i++) stage.grant();
  assert.ok(looks >= 199_000 && looks < 2 * 199_000, `${looks} numbers were looked at`);
});

test('a life is as long as asked for, within bounds', () => {
  const stage = new Stage();
  const rows: [number, number | string][] = [
    [0, leaseTtlMillisMin],
    [1, leaseTtlMillisMin],
    [leaseTtlMillisMin + 1, leaseTtlMillisMin + 1],
    [leaseTtlMillisMax, leaseTtlMillisMax],
    [leaseTtlMillisMax + 1, 'TOO_LARGE'],
    [Number.MAX_SAFE_INTEGER, 'TOO_LARGE'],
  ];
  for (const [asked, expected] of rows) {
    const reply = stage.grant(0, asked);
    assert.is(reply.kind === 'leaseGranted' ? reply.ttlMillis : outcome(reply), expected);
  }
});

test('a lease lives its whole life from the next reading on, and not a moment less', () => {
  const stage = new Stage();
  stage.read(50);
  stage.grant(7);
  assert.is(stage.leases.state(7)?.endMillis, null);
  assert.ok(stage.leases.hasFresh);
  assert.is(stage.read(400), 0);
  assert.is(stage.leases.state(7)?.endMillis, 10_400);
  assert.not.ok(stage.leases.hasFresh);
  // Time checkpoints are whole milliseconds: at 10,400 it may be 10,399.5 ms after the other.
  assert.is(stage.read(10_400), 0);
  assert.is(stage.read(10_401), 1);
  assert.is(outcome(stage.revoke(7)), 'LEASE_NOT_FOUND');
});

test('a keepalive counts from the reading behind it; one that comes too late is told so', () => {
  const stage = new Stage();
  stage.grant(7);
  stage.grant(8, 20_000);
  stage.read(0);
  stage.read(9000);
  assert.equal(stage.renew(8, 7, 9, 7), [20_000, 10_000, 0, 10_000]);
  assert.is(stage.read(9100), 0);
  assert.is(stage.read(19_100), 0);
  assert.is(stage.read(19_101), 1);
  assert.equal(stage.renew(7, 8), [0, 20_000]);
});

test('a keepalive before the entry that would end its lease saves it', () => {
  const stage = new Stage();
  stage.grant(7);
  stage.read(0);
  assert.equal(stage.renew(7), [10_000]);
  assert.is(stage.read(50_000), 0);
  assert.is(stage.read(60_001), 1);
});

test('after an outage a lease lasts for the grace, but not longer than its full duration', () => {
  const stage = new Stage();
  const ttls = [1000, 4000, 10_000];
  for (const [at, ttlMillis] of ttls.entries()) stage.grant(at + 1, ttlMillis);
  stage.read(0);
  stage.resume(2000, 3000);
  const ends = [1, 2, 3].map((lease) => stage.leases.state(lease)?.endMillis);
  assert.equal(ends, [3000, 5000, 10_000]);
});

test('a lease is extended once for each renewal, also over a snapshot', () => {
  const stage = new Stage();
  stage.grant(7);
  stage.grant(8);
  stage.read(0);
  stage.resume(9000, 2000);
  stage.restore();
  stage.renew(8);
  stage.resume(10_500, 2000);
  assert.is(stage.read(11_001), 1, 'the one that was not renewed');
  stage.resume(20_000, 2000);
  assert.is(stage.leases.state(8)?.endMillis, 22_000);
});

test('trap 37: what a deposed leader says of the time ends nothing', () => {
  const stage = new Stage();
  stage.grant(7);
  stage.read(0);
  stage.term = 4;
  stage.renew(7);
  stage.read(100);
  for (const term of [3, 5, 0]) assert.is(stage.read(90_000, term), 'CONFLICT');
  assert.ok(stage.leases.exists(7));
  assert.is(stage.leases.time.leaseMillis, 100);
});

test('lease time never runs backwards', () => {
  const stage = new Stage();
  stage.read(5000);
  stage.grant(7);
  stage.read(10);
  assert.is(stage.leases.time.leaseMillis, 5000);
  assert.is(stage.leases.state(7)?.endMillis, 15_000);
});

test('the keys of a lease go with it, all in one revision; those of others stay', () => {
  const stage = new Stage();
  stage.grant(7);
  stage.grant(8);
  for (const key of ['b', 'a', 'c']) stage.put(key, 7);
  stage.put('d', 8);
  stage.put('c', 8);
  const reply = stage.revoke(7);
  assert.equal(reply, { kind: 'leaseRevoked', keys: 2, revision: 7, index: 103, term: 3 });
  assert.equal(stage.gone, [['a', 'b']]);
  stage.read(0);
  stage.read(20_000);
  assert.equal(stage.gone, [
    ['a', 'b'],
    ['c', 'd'],
  ]);
  stage.grant(9);
  const empty = stage.revoke(9);
  assert.is(empty.kind === 'leaseRevoked' && empty.revision, 8, 'nothing went: the revision stays');
});

test('leases end one after the other, the earliest first, each with a revision of its own', () => {
  const stage = new Stage();
  for (const [lease, ttlMillis] of [
    [1, 3000],
    [2, 1000],
    [3, 2000],
    [5, 1000],
    [4, 1000],
  ] as const) {
    stage.grant(lease, ttlMillis);
    stage.put(`k${lease}`, lease);
  }
  stage.read(0);
  assert.is(stage.read(10_000), 5);
  assert.equal(stage.gone, [['k2'], ['k4'], ['k5'], ['k3'], ['k1']]);
});

test('many that end at once go by some thousand an entry', () => {
  const stage = new Stage();
  for (let lease = 1; lease <= 2500; lease++) stage.grant(lease);
  stage.read(0);
  assert.equal(
    [20_000, 20_000, 20_000, 20_000].map((at) => stage.read(at)),
    [1000, 1000, 500, 0],
  );
  // One lease is never torn apart, however many keys it has.
  for (const lease of [1, 2]) {
    stage.grant(lease);
    for (let key = 0; key < 12_000; key++) stage.put(`${lease} ${key}`, lease);
  }
  stage.read(20_000);
  assert.equal(
    [40_000, 40_000].map((at) => stage.read(at)),
    [1, 1],
  );
  assert.equal(
    stage.gone.map(({ length }) => length),
    [12_000, 12_000],
  );
});

test('there is a last lease', () => {
  const stage = new Stage();
  for (let lease = 1; lease <= leasesMax; lease++) stage.leases.grant(lease, 1000, 0);
  assert.is(outcome(stage.grant()), 'TOO_LARGE');
  stage.revoke(5);
  assert.is(outcome(stage.grant()), 'leaseGranted');
});

const ofEtcd = [-(2n ** 63n), -7, 2n ** 62n, 2n ** 62n + 1n];

test('random courses go as the model says, through snapshots too', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const rng = new Rng(seed);
    const stage = new Stage();
    const model = new LeaseModel();
    let leaseMillis = 0;
    const modelKeys = (lease: LeaseId): number =>
      [...stage.store.reader.list({ from: '', end: null })].filter((one) => one?.lease === lease)
        .length;
    for (let step = 0; step < 400; step++) {
      const any = (): LeaseId => ofEtcd[rng.below(20)] ?? 95 + rng.below(40);
      leaseMillis += rng.below(1500);
      const graceMillis = rng.below(3) === 0 ? rng.below(5000) : 0;
      const commands: LeaseCommand[] = [
        {
          op: 'grantLease',
          tag: null,
          lease: rng.below(2) === 0 ? 0 : any(),
          ttlMillis: rng.below(20) === 0 ? leaseTtlMillisMax + 1 : rng.below(9000),
        },
        { op: 'revokeLease', tag: null, lease: any() },
        { op: 'renewLeases', leases: [any(), any(), any()] },
        { ...timeCheckpoint(leaseMillis, rng.below(9) === 0 ? 2 : 3), graceMillis },
      ];
      const command = commands[rng.below(4)] as LeaseCommand;
      // The model counts the keys before the store forgets them; revisions are not its affair.
      const at = { index: stage.index + 1, term: 3, revision: () => 0 };
      const expected = model.do(at, command, modelKeys);
      const reply = stage.do(command);
      assert.equal(wordOf(reply), expected, `seed ${seed}, step ${step}`);
      const lease = any();
      if (stage.leases.exists(lease)) stage.put(`k${rng.below(30)}`, lease);
      if (rng.below(40) > 0) continue;
      const hash = stage.hash();
      stage.restore();
      assert.is(stage.hash(), hash, `seed ${seed}, step ${step}: another state`);
    }
  }
});

/** The reply as the model words it; the revision is the store's. */
function wordOf(reply: Reply): object {
  switch (reply.kind) {
    case 'leaseGranted':
      return { done: `leaseGranted ${reply.lease} ${reply.ttlMillis}` };
    case 'leaseRevoked':
      return { done: `leaseRevoked ${reply.keys} 0` };
    case 'leasesRenewed':
      return { done: `leasesRenewed ${reply.ttls.join(',')}` };
    case 'leasesExpired':
      return { done: `leasesExpired ${reply.leases} ${reply.leaseMillis}` };
    default:
      return { rejected: outcome(reply) };
  }
}

test.run();
