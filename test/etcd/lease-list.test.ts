/**
 * Thousands of reads may pass one barrier. It keeps their callbacks until the last is answered.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../src/base/units.js';
import { leaseService } from '../../src/compat/etcd/lease-service.js';
import { liveBytes } from '../front/live-memory.js';

test('a list of leases is freed with its reply', async () => {
  const waiting: ((outcome: unknown) => void)[] = [];
  const replica = { leases: (_page: never, _how: never, answer: never) => waiting.push(answer) };
  const service = leaseService({ replica, header: () => ({}) } as never, null as never);
  let listed = 0;
  const reply = ({ leases }: { leases: readonly unknown[] }): void => {
    listed += leases.length;
  };
  for (let n = 0; n < 200; n++) service.leaseLeases.handle({}, { reply } as never);
  const value = { leases: Array.from({ length: 10_000 }, (_, n) => n + 1), more: false };
  const before = await liveBytes();
  for (const answer of waiting) answer({ ok: true, value });
  assert.ok((await liveBytes()) - before < 8 * mebibyte);
  assert.equal([waiting.length, listed], [200, 2_000_000]);
});

test.run();
