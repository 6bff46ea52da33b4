/**
 * The cost of a growing cluster: the gossip traffic of each server stays the same. What the leader
 * sends grows at most with the number of servers, and for a read not at all. The time until all
 * notice a membership change or a death grows at most with the logarithm of the servers.
 *
 * This prints the figures that test/bench/capacity.md describes:
 *   MANY_SERVERS=5,25,50,100,205 node test/sim/scenarios/many-servers.long.test.ts
 */
// time limit: 1800 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ServerRole } from '../../../src/core/transport/messages/member-record.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { type Measured, measureServers, type Traffic } from './many-servers.ts';

const sizes = (process.env['MANY_SERVERS'] ?? sample('5,12', '5,25,205')).split(',').map(Number);

/** Tolerance for chance, because the longest of five deaths and five changes is used. */
const slack = 1.3;

/** Maximum frames per second of an idle server: five probes, five answers, and the rest. */
const framesMax = 15;

function row(measured: Measured): string {
  const { servers, gossip, leaderIdle, leaderWrite, leaderRead } = measured;
  const traffic = ({ frames, bytes }: Traffic): string =>
    `${frames.toFixed(0)} / ${Math.round(bytes).toLocaleString('en')}`;
  const seconds = (millis: number): string => `${(millis / 1000).toFixed(1)} s`;
  const cells = [
    servers,
    ...[gossip, leaderIdle, leaderWrite, leaderRead].map(traffic),
    `${seconds(measured.deadMillisMedian)} / ${seconds(measured.deadMillis)}`,
    `${measured.changeMillis.toFixed(0)} ms`,
  ];
  return `| ${cells.join(' | ')} | (all joined in ${seconds(measured.growMillis)})`;
}

async function compare(role: ServerRole, counts: readonly number[]): Promise<void> {
  let least: Measured | null = null;
  for (const servers of counts) {
    const measured = await inMacroTask(() => measureServers(servers, role, 1));
    console.log(row(measured));
    least ??= measured;
    const growth = slack * (Math.log2(servers) / Math.log2(least.servers));
    assert.ok(measured.gossip.frames < framesMax, `${measured.gossip.frames} frames`);
    assert.ok(measured.gossip.bytes <= slack * least.gossip.bytes, 'more bytes a server');
    assert.ok(measured.changeMillis <= growth * least.changeMillis, 'changes grow slow');
    assert.ok(measured.addressMillis <= growth * least.addressMillis, 'addresses grow slow');
    assert.ok(measured.deadMillis <= growth * least.deadMillis, 'deaths grow slow');
    assert.ok(measured.deadMillis < 3000, `dead to all only after ${measured.deadMillis} ms`);
    const followers = (servers - 1) / (least.servers - 1);
    for (const unit of ['frames', 'bytes'] as const) {
      for (const load of ['leaderIdle', 'leaderWrite'] as const) {
        assert.ok(measured[load][unit] <= slack * followers * least[load][unit], `${load} ${unit}`);
      }
      assert.ok(measured.leaderRead[unit] <= slack * least.leaderRead[unit], `a read: ${unit}`);
    }
  }
  assert.ok(least !== null && counts.length > 1, 'nothing to compare');
}

test('gossip a server stays the same, news travels no slower than the logarithm', () =>
  compare('replica', sizes));

test('the same is true with standbys', () => compare('any', sample([5, 12], [5, 50])));

test.run();
