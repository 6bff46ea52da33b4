/**
 * Exactly once, by number: REQUESTS writes (10,000) of which 30 % of the replies are lost, so that
 * each is asked again, through another server, until one is heard. Each is done once, whatever that
 * takes, and every answer to it is the first one. In virtual time, with the real client, front and
 * machine: a million take minutes. run this file with `REQUESTS=1000000`.
 */

// time limit: 900 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { Reply } from '../../../../src/service/state/commands/commands.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const requests = Number(process.env['REQUESTS'] ?? 10_000);

/** Requests of one client to one cluster, whose log is in memory. */
const together = 2000;
const lostPercent = 30;

/** What was seen of one command. */
interface Attempts {
  readonly reply: Reply;
  readonly servers: Set<string>;
  count: number;
}

/** Sees that what is asked again is answered alike. */
class Witness {
  readonly seen = new Map<string, Attempts>();
  #server = '';

  constructor(cluster: MemoryCluster, rng: Rng) {
    cluster.fate = (command, server) => {
      this.#server = server;
      const isWrite = command.op === 'append' || command.op === 'put';
      return isWrite && rng.below(100) < lostPercent ? 'mute' : 'done';
    };
    const { machine } = cluster;
    const apply = machine.apply.bind(machine);
    machine.apply = (meta, command) => {
      const reply = apply(meta, command);
      const isWrite = command.op === 'append' || command.op === 'put';
      if (isWrite && command.tag !== null) this.#saw(String(command.tag.sequence), reply);
      return reply;
    };
  }

  #saw(sequence: string, reply: Reply): void {
    const first = this.seen.get(sequence);
    if (first === undefined) {
      this.seen.set(sequence, { reply, servers: new Set([this.#server]), count: 1 });
      return;
    }
    assert.equal(reply, first.reply, `another answer to request ${sequence}`);
    first.servers.add(this.#server);
    first.count += 1;
  }
}

/** @returns how often each request was asked. */
async function run(seed: number, count: number): Promise<readonly number[]> {
  const clock = new FakeClock();
  const cluster = new MemoryCluster(clock, ['a:1', 'b:1', 'c:1']);
  const witness = new Witness(cluster, new Rng(seed));
  const client = cluster.client({ groupRecordsMax: 1, timeoutMillis: 100_000_000 });
  const appends = Array.from({ length: Math.ceil(count / 2) }, (_, i) => `${i}`);
  const puts = Array.from({ length: Math.floor(count / 2) }, (_, i) => i + 1);
  const calls = Promise.all([
    Promise.all(appends.map((text) => client.append(text))),
    Promise.all(puts.map((n) => client.put('counter', `${n}`))),
  ]);
  const [appended, written] = await clock.until(calls, 100_000_000);
  assert.equal(cluster.texts(), appends, 'every record once, in order');
  assert.equal(
    appended.map(({ seq }) => seq),
    appends.map((_, i) => i + 1),
  );
  // A key's version counts its writes.
  assert.equal(
    written.map(({ version }) => version),
    puts,
  );
  const pair = await clock.until(client.get('counter'));
  assert.is(pair?.version, puts.length);
  await clock.until(client.close());
  const seen = [...witness.seen.values()];
  assert.is(seen.length, count);
  const often = seen.filter((attempts) => attempts.count > 3);
  assert.ok(
    often.every(({ servers }) => servers.size > 1),
    'through different servers',
  );
  return seen.map((attempts) => attempts.count);
}

test(`${requests} writes, ${lostPercent} % of the replies lost: each done once`, async () => {
  let repeated = 0;
  let most = 0;
  for (let done = 0; done < requests; done += together) {
    const counts = await run(done + 1, Math.min(together, requests - done));
    for (const count of counts) {
      if (count > 1) repeated += 1;
      most = Math.max(most, count);
    }
  }
  assert.ok(repeated > requests / 5, `${repeated} were asked again`);
  if (process.env['REQUESTS']) {
    console.log(`${requests} writes: ${repeated} asked again, one of them ${most - 1} times`);
  }
});

test.run();
