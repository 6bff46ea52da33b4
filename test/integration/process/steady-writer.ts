/**
 * A client that appends one record at a time, and measures its longest wait.
 */

import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/service/client/client.ts';

/** Time between two appends, milliseconds. */
const gapMillis = 20;

/** Appends while `work` runs. No append may fail, and each record must be there once.
 * @returns the longest time that an append took, milliseconds. */
export async function writeDuring(client: Client, work: () => Promise<unknown>): Promise<number> {
  const stream = 'steady';
  const written: string[] = [];
  let longestMillis = 0;
  let isOver = false;
  const write = async (): Promise<void> => {
    while (!isOver) {
      const [data, begunAt] = [String(written.length), performance.now()];
      await client.append(data, { stream });
      longestMillis = Math.max(longestMillis, performance.now() - begunAt);
      written.push(data);
      await pause(gapMillis);
    }
  };
  const working = work().finally(() => {
    isOver = true;
  });
  // Both must have ended before the caller stops the servers.
  const both = [write(), working];
  await Promise.allSettled(both);
  await Promise.all(both);
  const found: string[] = [];
  for (;;) {
    const { records } = await client.read({ stream, from: found.length + 1 });
    if (records.length === 0) break;
    for (const { data } of records) found.push(Buffer.from(data).toString());
  }
  assert.equal(found, written);
  return longestMillis;
}
