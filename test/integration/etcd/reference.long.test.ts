/**
 * Sends the same random calls to Quorate and to etcd itself, and compares the answers, errors and
 * watch events field by field. At the end the hashes of the keys must be equal, also after a
 * restart and in an etcd that starts from Quorate's snapshot. SEED and COUNT choose other calls,
 * and more.
 *
 * All differences are listed: in `differences` below, at the head of random-calls.ts, in its
 * ranges, and in `WatchRecorder`.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { type Answer, EtcdClient } from '../../support/etcd/etcd-client.ts';
import { type RandomCall, RandomCalls, send } from '../../support/etcd/random-calls.ts';
import { etcdctl, RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { WatchRecorder } from './watch-recorder.ts';

const seed = Number(process.env['SEED'] ?? 1);
const count = Number(process.env['COUNT'] ?? 1000);

type Fields = Record<string, unknown>;

/** A call whose answers differ. */
interface Case extends RandomCall {
  readonly ours: Answer<Fields>;
  readonly theirs: Answer<Fields>;
  /** etcd is older than 3.6. */
  readonly isOld: boolean;
  /** The revisions of all compactions so far. */
  readonly compactions: readonly unknown[];
}

/** Answers may differ for these reasons. The files are those of etcd 3.6. */
const differences: Readonly<Record<string, (one: Case) => boolean>> = {
  "before 3.6, a transaction's puts were checked before its ranges (etcdserver/txn/txn.go)": (
    one,
  ) =>
    one.isOld &&
    one.method === 'KV/Txn' &&
    one.ours.code === 11 &&
    /not found$/.test(one.theirs.error),
  'for the revision of a compaction, etcd repeats the hash from before it (mvcc/hash.go)': (one) =>
    one.method === 'Maintenance/HashKV' && one.compactions.includes(one.request['revision']),
  'during an alarm, etcd reports it before a time to live that is too long': ({ ours, theirs }) =>
    /too large lease TTL/.test(ours.error) && /space exceeded|corrupt/.test(theirs.error),
};

/** The parts of an answer that must be the same. */
function comparable(method: string, answer: unknown): string {
  return JSON.stringify(answer, (name, value: unknown) => {
    if (['cluster_id', 'member_id', 'raft_term'].includes(name)) return undefined;
    // It is new in 3.6 (`rpc.proto`).
    if (name === 'hash_revision') return undefined;
    if (name === 'TTL' && method === 'Lease/LeaseTimeToLive')
      return Number(value) > 0 ? '>0' : value;
    // etcd sorts leases by the time that is left, and does not sort the keys of a lease.
    if (name === 'leases' || name === 'keys') {
      return (value as unknown[]).map((each) => JSON.stringify(each, plain)).toSorted();
    }
    return plain(name, value);
  });
}

function plain(_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`;
  return value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : value;
}

/** Quorate and etcd, which get the same calls. */
class Pair {
  /** How often each kind of answer, and each reason for a difference, came. */
  readonly seen = new Map<string, number>();
  readonly #clients: readonly [EtcdClient, EtcdClient];
  readonly #watches: readonly [WatchRecorder, WatchRecorder];
  readonly #calls: RandomCalls;
  readonly #isOld: boolean;
  readonly #compactions: number[] = [];
  /** The watches that may be cancelled, and the highest start revision of all. */
  readonly #ids: number[] = [];
  #latestStart = 0;
  /** Revisions in which a key was changed twice. */
  readonly #doubles = new Set<number>();
  #hasAlarm = false;
  #where = 'at the start';

  constructor(ours: EtcdClient, theirs: EtcdClient, isOld: boolean) {
    this.#clients = [ours, theirs];
    this.#watches = [new WatchRecorder(ours), new WatchRecorder(theirs)];
    this.#calls = new RandomCalls(new Rng(seed), { isOld });
    this.#isOld = isOld;
  }

  async run(): Promise<void> {
    const all = { key: Uint8Array.of(0), range_end: Uint8Array.of(0), prev_kv: true };
    await Promise.all(this.#watches.map((watches) => watches.create(all)));
    for (let i = 0; i < count || this.#hasAlarm; i++) {
      const call = this.#calls.next();
      const { method, request } = call;
      this.#where = `call ${i} of seed ${seed}`;
      // To settle takes a write. Otherwise it would be a race which events a watch still gets.
      const settles = method.startsWith('Watch/') || method === 'KV/Compact';
      if (settles && this.#hasAlarm) continue;
      if (method === 'Watch/create') await this.#create(request);
      else {
        if (settles) await this.#settle();
        if (method !== 'Watch/cancel') await this.#call(call);
        else await this.#cancel(this.#ids.splice(Number(request['share']) * this.#ids.length, 3));
      }
    }
    await this.#limits();
    await this.#settle();
    await this.#call({ method: 'Maintenance/HashKV', request: {} });
  }

  /** Requests at the limits, and revisions that need fragments. */
  async #limits(): Promise<void> {
    this.#where = 'at the limits';
    const range = { key: Buffer.from('x'), range_end: Buffer.from('y') };
    for (const fragment of [false, true]) await this.#create({ ...range, prev_kv: true, fragment });
    const put = (key: string, bytes: number) => {
      return this.#call({
        method: 'KV/Put',
        request: { key: Buffer.from(key), value: new Uint8Array(bytes) },
      });
    };
    for (const key of ['x1', 'x1', 'x2', 'x3', 'x4']) await put(key, 600_000);
    await this.#call({ method: 'KV/DeleteRange', request: range });
    await put('z'.repeat(100_000), 1);
    for (const bytes of [1_572_800, 1_572_864, 2_100_000]) await put('z', bytes);
    for (const length of [128, 129]) {
      const ops = Array.from({ length }, (_, i) => ({
        request_put: { key: Buffer.from(`z${i}`) },
      }));
      await this.#call({ method: 'KV/Txn', request: { success: ops } });
      await this.#call({
        method: 'KV/Txn',
        request: { success: [{ request_txn: { failure: ops.slice(1) } }] },
      });
    }
    await this.#settle();
    for (const { fragments } of this.#watches) assert.ok(fragments > 0);
  }

  async #call(call: RandomCall): Promise<void> {
    const { method, request } = call;
    const [ours, theirs] = await Promise.all([
      send(this.#clients[0], call),
      send(this.#clients[1], call),
    ]);
    const [one, other] = [comparable(method, ours), comparable(method, theirs)];
    if (one !== other) {
      const known = { ...call, ours, theirs, isOld: this.#isOld, compactions: this.#compactions };
      const [reason] = Object.entries(differences).find(([, applies]) => applies(known)) ?? [];
      const asked = JSON.stringify(request, plain).slice(0, 5000);
      if (reason === undefined) assert.is(one, other, `${this.#where}: ${method} ${asked}`);
      this.#saw(`DIFFERENT: ${reason}`);
    }
    this.#saw(`${method} ${theirs.error.slice(0, 70)}`);
    const { header, leader } = (theirs.messages[0] ?? {}) as {
      header?: { revision: number };
      leader?: Fields;
    };
    this.#calls.revision = Math.max(this.#calls.revision, header?.revision ?? 0);
    this.#calls.leader = leader ?? this.#calls.leader;
    if (method === 'KV/Compact' && theirs.code === 0)
      this.#compactions.push(Number(request['revision']));
    if (method === 'Maintenance/Alarm' && request['action'] && request['alarm']) {
      this.#hasAlarm = request['action'] === 1;
    }
  }

  async #create(asked: Fields): Promise<void> {
    const compacted = this.#compactions.at(-1) ?? 0;
    let start = Number(asked['start_revision'] ?? 0);
    // The revision of a compaction is a special case, so it is chosen often. But of two changes of
    // a key in it, etcd keeps only the last.
    if (start > 0 && start < compacted && start % 2 === 0) start = compacted;
    if (start === compacted && this.#doubles.has(start)) start += 1;
    const request = { ...asked, start_revision: start };
    const [{ watch_id: id, canceled, cancel_reason }, other] = await Promise.all([
      this.#watches[0].create(request),
      this.#watches[1].create(request),
    ]);
    const where = `${this.#where}: ${JSON.stringify(request, plain)}`;
    assert.equal([id, cancel_reason], [other.watch_id, other.cancel_reason], where);
    const isCompacted = start > 0 && start < compacted;
    this.#saw(`Watch/create ${cancel_reason || (isCompacted ? 'compacted' : '')}`);
    if (canceled) return;
    this.#latestStart = Math.max(this.#latestStart, start);
    if (!isCompacted) this.#ids.push(id);
    else {
      await Promise.all(this.#watches.map((watches) => watches.ask(null, (one) => one.canceled)));
      await this.#cancel([id]);
    }
  }

  async #cancel(ids: readonly number[]): Promise<void> {
    for (const watch_id of ids) {
      const cancel = async (watches: WatchRecorder): Promise<unknown> =>
        watches.ask({ cancel_request: { watch_id } }, ({ canceled }) => canceled);
      await Promise.all(this.#watches.map(cancel));
    }
  }

  /** Waits until both have sent all events, and compares them. */
  async #settle(): Promise<void> {
    do await this.#call({ method: 'KV/Put', request: { key: Buffer.from('a') } });
    while (this.#calls.revision < this.#latestStart);
    await Promise.all(this.#watches.map((watches) => watches.settle(this.#calls.revision)));
    const [ours, theirs] = [this.#watches[0].take(), this.#watches[1].take()];
    for (const id of new Set([ours, theirs].flatMap((all) => Object.keys(all).map(Number)))) {
      const [one = [], other = []] = [ours[id], theirs[id]];
      for (let at = 0; at < Math.max(one.length, other.length); at++) {
        const where = `${this.#where}: response ${at} of watch ${id}`;
        assert.is(comparable('Watch', one[at]), comparable('Watch', other[at]), where);
        this.#saw('Watch response');
      }
    }
    for (const { header, events } of theirs[0] ?? []) {
      const keys = new Set(events.map(({ kv }) => String(kv?.key)));
      if (keys.size < events.length) this.#doubles.add(header?.revision ?? 0);
      if (keys.size < events.length) this.#saw('a key is changed twice in one revision');
    }
  }

  #saw(what: string): void {
    this.seen.set(what, (this.seen.get(what) ?? 0) + 1);
  }
}

/** The answer of a server to one call. */
async function answerOf(address: string, method: string): Promise<Fields> {
  const client = new EtcdClient(address);
  const {
    messages: [message],
    error,
  } = await send(client, { method, request: {} });
  client.close();
  assert.ok(message, error);
  return message;
}

async function hashOf(address: string): Promise<string> {
  return comparable('', await answerOf(address, 'Maintenance/HashKV'));
}

testWithEtcd(`${count} random calls have the answers of etcd, and lead to its hash`, () =>
  withDirectory(async (directory) => {
    await using etcd = await RealEtcd.start(`${directory}/etcd`, { 'unsafe-no-fsync': 'true' });
    // After its restart, the server has its state from a snapshot.
    const snapshotEntries = Math.ceil(count / 5);
    const settings = {
      listen: '127.0.0.1:0',
      data: `${directory}/quorate`,
      mdns: false,
      snapshotEntries,
    };
    const { version } = await answerOf(etcd.address, 'Maintenance/Status');
    {
      await using server = await createTestServer(settings);
      const ours = new EtcdClient(server.addresses[0] as string);
      const theirs = new EtcdClient(etcd.address);
      const pair = new Pair(ours, theirs, /^3\.[0-5]\./.test(String(version)));
      await pair.run();
      for (const client of [ours, theirs]) client.close();
      if (process.env['COUNT']) console.log(`etcd ${version}`, new Map([...pair.seen].toSorted()));
    }
    const expected = await hashOf(etcd.address);
    await using server = await createTestServer(settings);
    const address = server.addresses[0] as string;
    await answerOf(address, 'Lease/LeaseLeases');
    assert.is(await hashOf(address), expected, 'after a restart');
    await etcdctl('--endpoints', address, 'snapshot', 'save', `${directory}/db`);
    await using restored = await RealEtcd.restore(`${directory}/db`);
    assert.is(await hashOf(restored.address), expected, 'in an etcd from the snapshot');
    const leases = [etcd, restored].map((one) => answerOf(one.address, 'Lease/LeaseLeases'));
    const [before, after] = (await Promise.all(leases)).map((answer) => comparable('', answer));
    assert.is(after, before);
  }),
);

test.run();
