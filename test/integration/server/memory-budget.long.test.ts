/**
 * The memory of a server on different machines, and a real server that reaches its quota and leaves
 * it again.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { memoryBudget } from '../../../src/service/server/settings/memory-budget.ts';
import { checkMemory, checkSpace } from '../../../src/service/tools/doctor/machine-checks.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-state-bounds-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

const gibibyte = 2 ** 30;
const memory = { machine: 16 * gibibyte, container: 0, heap: 4 * gibibyte };

test("the memory is the setting, or the container's limit, or half of the machine", () => {
  const total = (wanted: number | null, container: number): number =>
    memoryBudget(wanted, { ...memory, container }).total / gibibyte;
  assert.equal([total(null, 0), total(null, 2 ** 62), total(null, gibibyte)], [8, 8, 1]);
  assert.is(total(2 * gibibyte, gibibyte), 2);
});

test('the state gets a share of the memory and of the heap, but buffers stop growing', () => {
  const { stateHeap, garbage, uncommitted, logTail } = memoryBudget(null, memory);
  assert.equal([stateHeap, garbage, uncommitted, logTail], [2 ** 30, 2 ** 26, 2 ** 26, 2 ** 24]);
  assert.is(memoryBudget(null, { ...memory, heap: 2 ** 28 }).stateHeap, 2 ** 26);
});

test('the doctor reports too little memory, and settings that exceed the machine', async () => {
  const small = { ...memory, container: gibibyte / 4 };
  assert.match(checkMemory(null, small).message, /256 MiB.*give it 512 MiB/);
  assert.match(checkMemory(gibibyte, small).message, /only 256 MiB: lower memory-bytes-max/);
  assert.is(checkMemory(null, memory).message, 'a server may use 8192 MiB');
  const space = await checkSpace({ data: directory, stateBytesMax: 1e15 });
  assert.match(space.message, /the quota is lowered to \d+ MiB, half of the disk/);
});

test('a server at its bound rejects what adds, takes what frees, and goes on', async () => {
  const place = { listen: '127.0.0.1:0', data: path.join(directory, 'small'), mdns: false };
  await using server = await createTestServer({ ...place, stateBytesMax: 1_000_000 });
  await using client = await connect({ server });
  const value = new Uint8Array(300_000);
  const alarm = () => server.status().self.alarm;
  for (const key of ['a', 'b', 'c', 'd']) await client.put(key, value);
  await eventually('the alarm', () => alarm()?.includes('writes that add data are rejected'));
  const rejected = await client.append('more').catch((error) => error.code);
  assert.is(rejected, 'STATE_FULL');
  const { revision } = await client.delete({ all: true });
  await client.compact(revision);
  await eventually('the end of the alarm', () => alarm() === null);
  assert.is((await client.append('more')).seq, 1);
});

test('the doctor warns of a large disk that is nearly full', async () => {
  const statfs = async () => ({ frsize: 2 ** 20, blocks: 1_000_000, bavail: 10 });
  const space = await checkSpace({ data: directory, stateBytesMax: null }, statfs as never);
  assert.match(space.message, 'only 10 MiB of the disk are free');
});

test.run();
