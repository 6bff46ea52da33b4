/**
 * No operation costs more calls or heap than is recorded, and the meter would notice if one did.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { joinBytes } from '../../src/core/base/encoding/join-bytes.ts';
import { deviations, recordedFigures } from './figures.ts';
import { costOf, type Load, loads } from './loads.ts';
import { operations } from './operations.ts';
import { type Cost, profileOf, totalOf } from './probe.ts';

const recorded = recordedFigures();
const advice = '`make meter ONLY=…` shows where, and `make meter RECORD=1` accepts the change';

const measured = new Map<Load, Promise<Cost>>();

/** Measures a load only once, however many tests need its cost. */
function measuredCost(load: Load): Promise<Cost> {
  return measured.getOrInsertComputed(load, costOf);
}

test('the recorded figures are those of the loads', () => {
  assert.equal(
    Object.keys(recorded),
    loads.map(({ name }) => name),
  );
});

for (const load of loads) {
  test(`${load.name}: a request costs what is recorded`, async () => {
    const found = deviations(recorded[load.name] as Cost, await measuredCost(load));
    assert.ok(found.length === 0, `${found.join('; ')}. ${advice}`);
  });
}

test('a read after each fifth put is found, in the calls and in the bytes', async () => {
  const puts = loads.find(({ name }) => name === 'put, one at a time') as Load;
  const operation: Load['operation'] = async (cluster) => {
    const [put, read] = [await operations.put(cluster), await operations.read(cluster)];
    return async (number) => {
      await put(number);
      if (number % 5 === 0) await read(number);
    };
  };
  const found = deviations(await measuredCost(puts), await costOf({ ...puts, operation }));
  assert.match(found.join(), /the calls have grown .*the bytes have grown /);
});

test('each call and object of the product counts, and none of a test or of Node.js', async () => {
  const costOfJoins = async (count: number): Promise<Cost> => {
    const profile = await profileOf(async () => {
      for (let n = 0; n < count; n++) joinBytes([Buffer.from('a'), Buffer.from('b')]);
    });
    return totalOf(profile);
  };
  await costOfJoins(100);
  const one = await costOfJoins(1);
  assert.ok(one.calls > 0 && one.bytes > 0);
  assert.equal(await costOfJoins(1000), { calls: 1000 * one.calls, bytes: 1000 * one.bytes });
  const others = await profileOf(async () => void Buffer.concat([Buffer.from('a')]));
  assert.is(others.size, 0);
});

test('a cost may grow by less than 5 %, and shrink by less than 10 %', () => {
  const table: readonly [Cost, readonly string[]][] = [
    [{ calls: 1049, bytes: 1801 }, []],
    [{ calls: 1050, bytes: 2000 }, ['the calls have grown by 5.0 %, from 1000 to 1050']],
    [{ calls: 1000, bytes: 2100 }, ['the bytes have grown by 5.0 %, from 2000 to 2100']],
    [{ calls: 900, bytes: 2099 }, ['the calls have shrunk by 10.0 %, from 1000 to 900']],
  ];
  for (const [cost, expected] of table) {
    assert.equal(deviations({ calls: 1000, bytes: 2000 }, cost), expected);
  }
});

test.run();
