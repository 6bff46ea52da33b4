/**
 * Many large calls of entities begin at once, with the real library on a network of 8 Mbit/s. They
 * must end, and their data must cross the network about once.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Entities } from '../../../src/addons/entities/entity-shapes.ts';
import type { Client } from '../../../src/service/client/client.ts';
import type { Talker } from '../checkers/message-checker.ts';
import { runStages, type Stage } from './programs-stage.ts';

/** What a call asks of its method. */
interface Job {
  readonly argument: Uint8Array;
  readonly resultBytes: number;
  readonly millis: number;
  /** Whether the method then calls an idle entity. */
  readonly isNested: boolean;
}

type Methods = { work(state: unknown, job: Job): Promise<Uint8Array>; idle(): void };

function hostOn({ client, process }: Talker): void {
  let inner = 0;
  const all: Entities<Methods> = (client as Client).entities<unknown, Methods>('crowd', {
    load: () => ({}),
    methods: {
      async work(_, { resultBytes, millis, isNested }) {
        await new Promise<void>((done) => process.after(millis, done));
        if (isNested) await all.get(`idle${++inner}`).idle();
        return new Uint8Array(resultBytes);
      },
      idle: () => {},
    },
  });
}

/** Makes the calls. @returns the bytes that were sent, as a share of their arguments and results */
function crowd(stage: Stage, count: number, job: Job): number {
  const { cluster } = stage;
  const { network } = cluster.world;
  const [host, caller] = stage.all as [Talker, Talker];
  const ends: string[] = [];
  let sentBytes = 0;
  host.run(() => hostOn(host));
  cluster.pass(3000);
  // Only the host's network is slow, so the caller's own connection shows nothing of it.
  network.lines.set(host.host, { bytesPerSecond: 1e6, upFreeMillis: 0, downFreeMillis: 0 });
  network.onSent = (from, packet) => {
    if (packet.kind === 'frames' && [host.host, caller.host].includes(from))
      sentBytes += packet.bytes;
  };
  caller.run(() => {
    const all = (caller.client as Client).entities<unknown, Methods>('crowd');
    for (let id = 0; id < count; id++) {
      const call = all.get(`${id}`).work(job, { timeoutMillis: 200_000 });
      void call.then(() => 'done', String).then((end) => ends.push(end));
    }
  });
  cluster.until(() => ends.length === count, 'the calls do not end');
  assert.equal(new Set(ends), new Set(['done']));
  return sentBytes / (count * (job.argument.length + job.resultBytes));
}

const plain: Job = { argument: new Uint8Array(), resultBytes: 0, millis: 0, isNested: false };
const large = (bytes: number): Job => ({ ...plain, argument: new Uint8Array(bytes) });

const rows: Record<string, readonly [count: number, Job]> = {
  'large arguments': [100, large(100_000)],
  'large results': [100, { ...plain, resultBytes: 100_000 }],
  'the largest arguments of slow methods': [8, { ...large(990_000), millis: 9000 }],
  'arguments that fill the room for handlers, of methods that call': [
    20,
    { ...large(990_000), millis: 25_000, isNested: true },
  ],
};

for (const [name, [count, job]] of Object.entries(rows)) {
  test(`${name} cross a slow network about once`, () =>
    runStages(1, (stage) => {
      const share = crowd(stage, count, job);
      assert.ok(share < 1.5, `they have crossed it ${share} times`);
    }));
}

test.run();
