/**
 * Disks that fill up at the same time: real servers in a world without faults, with appends until
 * no majority has free space. A trim must succeed and free enough space for new writes, without any
 * manual work on the disks. So must a deletion of keys, on disks that another program keeps full.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { utf8Bytes } from '../../../src/core/base/text/utf8.ts';
import type { Outcome } from '../../../src/service/serving/api.ts';
import type { Command, Reply } from '../../../src/service/state/commands/commands.ts';
import { sample } from '../../soak.ts';
import { watch } from '../checkers/hooks.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { Writer } from '../workloads/writer.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const segmentBytesMax = 131_072;
const stream = 'much';
const record = new Uint8Array(1000);
const append: Command = { op: 'append', tag: null, stream, records: [record] };

/** Appends until the disks have been full for 5 s. A server looks for space every 2 s. */
function fill(writer: Writer, host: SimHost, write = (_: number): Command => append): number {
  let count = 0;
  for (let errors = 0; errors < 10;) {
    const outcome = writer.ask(host, write(count));
    if (outcome.ok) count += 1;
    else if (outcome.error.code === 'DISK_FAILED') errors += 1;
    if (outcome.ok) errors = 0;
    else writer.pass(500);
    assert.ok(count < 5000, 'the disks take everything');
  }
  return count;
}

function alarmOf({ server }: SimHost): string | null {
  return server?.replica?.status().self.alarm ?? null;
}

interface FaultScript {
  readonly servers: number;
  /** Number of small disks, and the size difference from one to the next, bytes. */
  readonly small: number;
  readonly step: number;
  /** Number of servers that fill up long before the others and lack the space to receive a trim. */
  readonly late?: number;
  /** Every write needs free space, as on file systems that never overwrite in place. */
  readonly isCopying?: boolean;
  /** After so many appends, another program takes all space at once. */
  readonly takenAfter?: number;
}

/** Runs `act` in a calm world, once all servers vote and have their reserves. */
function inWorld(servers: number, seed: number, act: (world: World, writer: Writer) => void): void {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const sizes = { segmentBytesMax, laggardBytesMax: 8192, snapshotEntries: 50 };
  const world = new World(options, { ...calmSwarm(servers), ...sizes });
  watch(world.checkers);
  try {
    world.populate();
    for (const client of world.clients) client.rest();
    const writer = new Writer(world);
    const isWhole = (): boolean =>
      world.hosts.every(({ tracked }) => tracked?.configuration.voters.length === servers);
    writer.until(isWhole, 'the cluster never comes to be whole');
    writer.pass(8000);
    act(world, writer);
  } finally {
    watch(null);
  }
}

function simulate(
  { servers, small, step, late = 0, isCopying = false, takenAfter }: FaultScript,
  seed: number,
): void {
  inWorld(servers, seed, ({ hosts }, writer) => {
    const any = hosts[hosts.length - 1] as SimHost;
    let before = 0;
    for (; before < (takenAfter ?? 0); before++) assert.ok(writer.ask(any, append).ok);
    const spaceBytes = takenAfter === undefined ? 5 * segmentBytesMax : 0;
    hosts.slice(0, small).forEach((host, i) => {
      host.diskFaults.add('full');
      Object.assign(host.habits, { spaceBytes: spaceBytes + i * step, isCopying });
    });
    before += fill(writer, any);
    assert.ok(before > 100, `${before} fitted`);
    const full = hosts.filter((host) => alarmOf(host) !== null).length;
    assert.ok(full * 2 >= servers, `${full} are full`);
    writer.pass(5000);
    const change = { kind: 'trim', beforeSeq: before } as const;
    const trimmed = writer.ask(any, { op: 'changeStream', tag: null, stream, change });
    assert.ok(trimmed.ok && trimmed.value.kind === 'streamChanged', JSON.stringify(trimmed));
    const fullNow = (): number => hosts.filter((host) => alarmOf(host) !== null).length;
    writer.until(() => fullNow() <= late, 'no space after the trim');
    // The leader is notified by gossip.
    writer.until(() => writer.ask(any, append).ok, 'nothing is taken');
    for (let i = 0; i < 50; i++) assert.ok(writer.ask(any, append).ok, `append ${i}`);
    assert.is(fullNow(), late);
    for (const host of hosts) host.habits.spaceBytes = Number.POSITIVE_INFINITY;
    const reached = hosts[0]?.server?.replica?.status().commitIndex ?? 0;
    const isWell = ({ server }: SimHost): boolean =>
      (server?.replica?.status().appliedIndex ?? 0) >= reached;
    writer.until(() => fullNow() === 0 && hosts.every(isWell), 'one stays behind');
  });
}

function put(name: string): Command {
  return { op: 'put', tag: null, key: utf8Bytes(name), value: record, lease: 0, prevKv: false };
}

/** Another program takes all space of these disks, and every 10 ms what has become free. */
function keepFull(scheduler: World['scheduler'], hosts: readonly SimHost[]): void {
  for (const { habits, diskFaults } of hosts) {
    diskFaults.add('full');
    habits.spaceBytes = 0;
  }
  scheduler.at(scheduler.nowMillis + 10, null, () => keepFull(scheduler, hosts));
}

function simulateNeighbour(servers: number, small: number, seed: number): void {
  inWorld(servers, seed, ({ hosts, scheduler }, writer) => {
    const any = hosts.at(-1) as SimHost;
    for (let i = 0; i < 200; i++) assert.ok(writer.ask(any, put(`old/${i}`)).ok);
    writer.pass(11_000);
    const shared = hosts.slice(0, small);
    keepFull(scheduler, shared);
    const isFull = (): boolean => shared.some((host) => alarmOf(host) !== null);
    let count = 0;
    for (; !isFull(); writer.pass(200)) writer.ask(any, put(`kept/${count++}`));
    if (small === servers) fill(writer, any, (more) => put(`kept/${count + more}`));
    const [key, end] = [utf8Bytes('old/'), utf8Bytes('old0')];
    const compact = (written: Outcome<Reply>): void => {
      assert.ok(written.ok && 'revision' in written.value, JSON.stringify(written));
      const { revision } = written.value;
      assert.ok(writer.ask(any, { op: 'compactKeys', tag: null, revision }).ok);
    };
    const deletion = { op: 'deleteRange', tag: null, prevKv: false } as const;
    assert.ok(writer.ask(any, { ...deletion, key, end }).ok);
    // A compaction keeps the values of its own revision, unless they take more than a MiB.
    compact(writer.ask(any, { ...deletion, key: utf8Bytes('kept/0'), end: null }));
    writer.until(() => !isFull(), 'no room after the deletion');
    writer.pass(2000);
    // Four segments, so each log reuses its files.
    for (let i = 0; i < 250; i++) compact(writer.ask(any, put('last')));
    writer.pass(2000);
    const applied = hosts.map(({ server }) => server?.replica?.status().appliedIndex);
    assert.equal([new Set(applied).size, isFull()], [1, false]);
  });
}

const scripts: readonly [string, FaultScript][] = [
  ['an only server', { servers: 1, small: 1, step: 0 }],
  ['three of three', { servers: 3, small: 3, step: 0 }],
  ['three of three, one after the other', { servers: 3, small: 3, step: 6000, late: 1 }],
  ['two of three', { servers: 3, small: 2, step: 0 }],
  ['three that copy on write', { servers: 3, small: 3, step: 0, isCopying: true }],
  // The first disk fills so long before the others that the entries up to the trim do not fit.
  ['three of five', { servers: 5, small: 3, step: 2000, late: 1 }],
  // The next checkpoint finds no space, when a fifth of the segment is left.
  ['three late in a segment', { servers: 3, small: 3, step: 0, takenAfter: 385 }],
];

for (const [name, what] of scripts) {
  test(`a trim gives space to ${name} whose disks are full`, async () => {
    for (let seed = 1; seed <= sample(1, 3); seed++) await inMacroTask(() => simulate(what, seed));
  });
}

test('deleting a stream frees its rows in the store, although writes are rejected', async () => {
  await inMacroTask(() => {
    inWorld(1, 1, ({ hosts: [host], scheduler }, writer) => {
      const only = host as SimHost;
      for (let count = 0; count < 400; count++) {
        const keyed = { key: `${count}`.padEnd(250, 'k'), records: [record.subarray(0, 1)] };
        assert.ok(writer.ask(only, { op: 'append', tag: null, stream, ...keyed }).ok);
      }
      writer.pass(11_000);
      keepFull(scheduler, [only]);
      fill(writer, only, (count) => put(`kept/${count}`));
      assert.ok(writer.ask(only, { op: 'deleteStream', tag: null, stream }).ok);
      writer.until(() => writer.ask(only, put('more')).ok, 'no room after the deletion');
    });
  });
});

for (const [servers, small] of [
  [1, 1],
  [3, 3],
  [3, 1],
] as const) {
  test(`a deletion gives room to ${small} of ${servers} beside a greedy program`, async () => {
    for (let seed = 1; seed <= sample(1, 3); seed++) {
      await inMacroTask(() => simulateNeighbour(servers, small, seed));
    }
  });
}

test.run();
