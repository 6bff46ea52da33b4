/**
 * Disks that fill up at the same time: real servers in a world without faults, with appends until
 * no majority has free space. A trim must succeed and free enough space for new writes, without any
 * manual work on the disks.
 */
// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Command } from '../../../src/state/commands/commands.js';
import { sample } from '../../soak.js';
import { watch } from '../checkers/hooks.js';
import { inMacroTask } from '../env/scheduler.js';
import type { SimHost } from '../env/sim-host.js';
import { Writer } from '../workloads/writer.js';
import { World } from '../world.js';
import { calmSwarm } from './many-servers.js';

const segmentBytesMax = 131_072;
const stream = 'much';
const record = new Uint8Array(1000);
const append: Command = { op: 'append', tag: null, stream, records: [record] };

/** Appends until the disks have been full for 5 s. A server looks for space every 2 s. */
function fill(writer: Writer, host: SimHost): number {
  let count = 0;
  for (let errors = 0; errors < 10; ) {
    const outcome = writer.ask(host, append);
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

function simulate(
  { servers, small, step, late = 0, isCopying = false, takenAfter }: FaultScript,
  seed: number,
): void {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const calm = calmSwarm(servers);
  const sizes = { segmentBytesMax, laggardBytesMax: 8192, snapshotEntries: 50 };
  const world = new World(options, { ...calm, ...sizes });
  watch(world.checkers);
  try {
    world.populate();
    for (const client of world.clients) client.rest();
    const { hosts } = world;
    const writer = new Writer(world);
    const voters = servers;
    const isWhole = (): boolean =>
      hosts.every(({ tracked }) => tracked?.configuration.voters.length === voters);
    writer.until(isWhole, 'the cluster never comes to be whole');
    // The first reserve is created a few seconds after the start.
    writer.pass(8000);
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
  } finally {
    watch(null);
  }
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

test.run();
