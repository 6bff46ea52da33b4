/**
 * An orchestrator that waits for `/ready` and for nothing else can start a cluster one server after
 * the other, and can restart it under load.
 */

// Left to the soak, because server/metrics and deploy/pods cover the answers of /ready.
// runs alone: it measures times
// time limit: 400 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { eventually } from '../../../support/process/eventually.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { type ServerProcess, type Servers, withServers } from '../../../support/process/servers.ts';
import { useShortTimeouts } from '../../../support/server/election-timeouts.ts';
import { writeDuring } from '../steady-writer.ts';

useShortTimeouts();

async function startUntilReady(servers: Servers, server: ServerProcess): Promise<void> {
  const pages = `127.0.0.1:${await freePort()}`;
  const peers = servers.all.map(({ address }) => address);
  await servers.start(server, { peers, flags: ['--metrics-listen', pages] });
  await eventually(`${server.name} is ready`, async () => {
    const answer = await fetch(`http://${pages}/ready`).catch(() => null);
    await answer?.text();
    return answer?.ok === true;
  });
}

/** Starts three servers with the same command, each when the one before it is ready. */
function inOrderedCluster(body: (servers: Servers) => Promise<void>): Promise<void> {
  return withServers(['--expect', '3'], async (servers) => {
    for (const name of ['pod-0', 'pod-1', 'pod-2']) await servers.place(name);
    for (const server of servers.all) await startUntilReady(servers, server);
    await body(servers);
  });
}

test('a cluster comes up if each server starts only when the one before it is ready', () =>
  inOrderedCluster(async (servers) => {
    await servers.untilVoters(3);
    assert.is((await (await servers.client()).append('first')).seq, 1);
  }));

test('a rolling restart that waits only for /ready delays no write by three seconds', () =>
  inOrderedCluster(async (servers) => {
    const client = await servers.client({ timeoutMillis: 30_000 });
    // So that a start has a log to read.
    const batch = Array.from({ length: 5000 }, () => 'x'.repeat(200));
    for (let count = 0; count < 300_000; count += batch.length) await client.appendBatch(batch);
    const longestMillis = await writeDuring(client, async () => {
      for (const server of [...servers.all, ...servers.all]) {
        assert.is(await server.stop(), 0);
        await startUntilReady(servers, server);
      }
    });
    assert.ok(longestMillis < 3000, `a write took ${longestMillis} ms`);
  }));

test.run();
