/**
 * The cost of a growing cluster: the gossip traffic of each server stays the same. The time until
 * all notice a membership change or a death grows at most with the logarithm of the servers.
 *
 *   MANY_SERVERS=5,12,25,50 node --import tsx test/sim/scenarios/many-servers.test.ts    (minutes)
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { inMacroTask } from '../env/scheduler.js';
import { type Measured, measureServers } from './many-servers.js';

const sizes = (process.env['MANY_SERVERS'] ?? '5,12').split(',').map(Number);

/** Tolerance for chance, because the longest of five deaths and five changes is used. */
const slack = 1.3;

/** Maximum frames per second of an idle server: five probes, five answers, and the rest. */
const framesMax = 15;

function row(measured: Measured): string {
  const { servers, framesPerSecond, bytesPerSecond, bytesPerSecondMedian } = measured;
  const { changeMillis, addressMillis, deadMillisMedian, deadMillis } = measured;
  const whole = (value: number): string => value.toFixed(0);
  return (
    `${servers} servers: ${framesPerSecond.toFixed(1)} frames and ${whole(bytesPerSecond)} bytes ` +
    `a second at the busiest, ${whole(bytesPerSecondMedian)} bytes at the median; a change known ` +
    `to all after ${whole(changeMillis)} ms, an address after ${whole(addressMillis)} ms, a ` +
    `death after ${whole(deadMillisMedian)} ms, at most ${whole(deadMillis)} ms`
  );
}

test('gossip a server stays the same, news travels no slower than the logarithm', async () => {
  let least: Measured | null = null;
  for (const servers of sizes) {
    const measured = await inMacroTask(() => measureServers(servers, 1));
    console.log(row(measured));
    least ??= measured;
    const growth = slack * (Math.log2(servers) / Math.log2(least.servers));
    assert.ok(measured.framesPerSecond < framesMax, `${measured.framesPerSecond} frames`);
    assert.ok(measured.bytesPerSecond <= slack * least.bytesPerSecond, 'more bytes a server');
    assert.ok(measured.changeMillis <= growth * least.changeMillis, 'changes grow slow');
    assert.ok(measured.addressMillis <= growth * least.addressMillis, 'addresses grow slow');
    assert.ok(measured.deadMillis <= growth * least.deadMillis, 'deaths grow slow');
    assert.ok(measured.deadMillis < 3000, `dead to all only after ${measured.deadMillis} ms`);
  }
  assert.ok(least !== null && sizes.length > 1, 'nothing to compare');
});

test.run();
