/**
 * Features of programs that join, and of entities. No peer has them; fleet.ts compares messages
 * with Redis and NATS.
 */

import assert from 'node:assert/strict';
import type { EntityContext } from '../../../src/index.ts';
import { type Feature, perCall, type Site, type Timing, times, together } from './site.ts';

const joined = (site: Site) => site.connect({ join: true });

/** A program joins, sets its handlers, and leaves. */
const join =
  (topics: number): Timing =>
  (site) =>
    perCall(async () => {
      const program = await joined(site);
      times(topics, (n) => program.handle(`room/${n}`, () => {}));
      await program.flush();
      await program.close();
    });

const call =
  (data: unknown): Timing =>
  async (site) => {
    await using from = await joined(site);
    await using to = await joined(site);
    to.handle('echo', (given) => given);
    await to.flush();
    return await perCall(() => from.call(to.name as string, 'echo', data));
  };

/** Until all `count` programs have the broadcast. */
const broadcast =
  (count: number): Timing =>
  async (site) => {
    const programs = await together(count, () => joined(site));
    let arrived = (): void => {};
    for (const program of programs) program.handle('news', () => arrived());
    await Promise.all(programs.map((program) => program.flush()));
    const millis = await perCall(async () => {
      const { promise, resolve } = Promise.withResolvers<void>();
      let left = count;
      arrived = () => void (--left === 0 && resolve());
      await Promise.all([programs[0]?.broadcast('news', 'x'.repeat(100)), promise]);
    });
    await Promise.all(programs.map((program) => program.close()));
    return millis;
  };

/** A client that calls documents, which another program hosts. */
async function documents(site: Site) {
  const methods = {
    write(_: null, values: readonly unknown[], { storage }: EntityContext) {
      for (const [at, value] of values.entries()) storage.put(String(at), value);
    },
    count: (_: null, __: null, { storage }: EntityContext) => storage.list().size,
    clear: (_: null, __: null, { storage }: EntityContext) => storage.deleteAll(),
  };
  await (await joined(site)).entities('documents', { load: () => null, methods }).ready();
  return (await site.connect()).entities<null, typeof methods>('documents');
}

const write =
  (values: readonly unknown[]): Timing =>
  async (site) => {
    const document = (await site.once(documents)).get('written');
    return perCall(() => document.write(values)).finally(() => document.clear(null));
  };

const read =
  (count: number): Timing =>
  async (site) => {
    const document = (await site.once(documents)).get(`read ${count}`);
    await document.write(times(count, String));
    return perCall(async () => assert.equal(await document.count(null), count));
  };

const firstCall: Timing = async (site) => {
  const all = await site.once(documents);
  return perCall((n) => all.get(`new ${n}`).write(['x']));
};

const rows = times(5000, (id) => ({ id, name: `row ${id}`, tags: ['a', 'b'] }));

const timings: Record<string, readonly [name: string, Timing]> = {
  join: ['a program joins and leaves', join(1)],
  'join-topics': ['the same with 10,000 topics', join(10_000)],
  call: ['a call of a program with 100 bytes', call(Buffer.alloc(100))],
  'call-bytes': ['the same with 1 MB, in both directions', call(Buffer.alloc(1_000_000))],
  'call-objects': ['the same with 5,000 objects', call(rows)],
  broadcast: ['a broadcast to 2 programs', broadcast(2)],
  broadcasts: ['the same to 100', broadcast(100)],
  'entity-write': ['an entity stores a value', write(['x'])],
  'entity-writes': ['the same with 5,000 objects as values', write(rows)],
  'entity-bytes': ['the same with one of 500 KB', write([Buffer.alloc(500_000)])],
  'entity-new': ['the same in a new entity', firstCall],
  'entity-read': ['an entity lists its one value', read(1)],
  'entity-reads': ['the same with 5,000', read(5000)],
};

/** The features of this file. */
export const fleetFeatures: readonly Feature[] = Object.entries(timings).map(
  ([id, [name, own]]) => ({ id, name: `library: ${name}`, own }),
);
