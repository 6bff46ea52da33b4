/**
 * Real servers whose logs let go of their beginning while clients write: one that slept meanwhile
 * and one that is new get a snapshot, and all have the same records, keys and state afterwards,
 * also when they were killed at once.
 */

// Left to the soak, because the simulator and integration/server/snapshots.long.test.ts cover
// snapshots.
// runs alone: four servers copy 144 MB each
// time limit: 240 s

import { once } from 'node:events';
import { connect } from 'node:http2';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { eventually } from '../../../support/process/eventually.ts';
import {
  recordsAt,
  type ServerProcess,
  Servers,
  within,
} from '../../../support/process/servers.ts';
import { failingChecks } from '../../../support/server/health-checks.ts';

/** Snapshots come often, and nothing is kept for who is behind. */
const flags = ['--stabilisation', '300', '--state-check', '500'].concat([
  '--snapshot-entries',
  '50',
  '--catch-up-bytes',
  '0',
  '--log-level',
  'debug',
]);

/** A segment has 64 MiB: these fill two, and the log lets go of the first. */
const values = 144;
const valueBytes = 1_000_000;
const keys = 8;

async function fill(client: Client): Promise<void> {
  for (let from = 0; from < values; from += keys) {
    const round = Array.from({ length: keys }, (_, key) => {
      return client.put(`key ${key}`, Buffer.alloc(valueBytes, from + key));
    });
    const revisions = (await Promise.all(round)).map(({ revision }) => revision);
    // Older values would be part of the state, and snapshots few and large.
    await client.compact(Math.max(...revisions));
  }
}

/** Appends record after record until it is asked to stop; all that were acknowledged. */
function appending(client: Client): () => Promise<readonly string[]> {
  const appended: string[] = [];
  let isClosed = false;
  const work = (async () => {
    while (!isClosed) {
      const text = `record ${appended.length}`;
      await client.append(text);
      appended.push(text);
    }
    return appended;
  })();
  // Awaited at the end: a failure before that must not end the process.
  work.catch(() => {});
  return () => {
    isClosed = true;
    return within(30_000, 'the last append', work);
  };
}

/** Waits until a server has the state that the others have, at an entry behind `index`. */
function isAlike(servers: Servers, { name }: ServerProcess, index: number): Promise<ClusterStatus> {
  return servers.until(`${name} has the state of the others`, ({ self, machine }) => {
    return self.name === name && (machine?.alikeAt ?? 0) > index;
  });
}

test('who slept and who is new get a snapshot of a log without its beginning', async () => {
  const servers = await Servers.cluster(3, flags);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    const stop = appending(client);
    const leader = await servers.leader();
    const sleeper = servers.all.find((server) => server !== leader) as ServerProcess;
    await sleeper.kill();
    const from = sleeper.lines.length;
    await fill(await servers.client());
    await leader.says('log compacted', { millis: 60_000 });
    await servers.start(sleeper);
    await sleeper.says('snapshot installed', { from, millis: 60_000 });
    const joiningServer = await servers.add('server4');
    await joiningServer.says('snapshot installed', { millis: 60_000 });
    const appended = await stop();
    const { commitIndex } = await client.status();
    for (const server of servers.all) {
      await isAlike(servers, server, commitIndex);
      assert.equal(await recordsAt(server.address), appended, server.name);
    }
    await Promise.all(servers.all.map((server) => server.kill()));
    await Promise.all(servers.all.map((server) => servers.start(server)));
    await servers.leader();
    for (const server of servers.all) {
      assert.equal(await recordsAt(server.address), appended, `${server.name}, started again`);
    }
    const found: number[] = [];
    for await (const { value } of client.rangeAll({ prefix: 'key ' })) found.push(value[0] ?? -1);
    assert.equal(
      found,
      Array.from({ length: keys }, (_, key) => values - keys + key),
    );
  } finally {
    await servers.stopAll();
  }
});

test("a server that needs a snapshot sends gRPC's clients away until it has it", async () => {
  // The snapshot has 8 MB.
  const slowly = ['--snapshot-bytes-per-second', '1MB'];
  const servers = await Servers.cluster(3, [...flags, ...slowly, '--metrics-listen', ':0']);
  const closing: (() => void)[] = [];
  const dial = ({ address }: ServerProcess) => {
    const session = connect(`http://${address}`).on('error', () => {});
    closing.push(() => session.destroy());
    return session;
  };
  try {
    await servers.untilVoters(3);
    const leader = await servers.leader();
    const paused = servers.all.find((server) => server !== leader) as ServerProcess;
    const { address: pages } = await paused.says('serving metrics, health and status over HTTP');
    const checks = () => failingChecks(paused.address, String(pages));
    const isReady = async () => (await checks()).length === 0;
    await eventually('it is ready', isReady);
    const onlyThere = await servers.client({ only: paused, timeoutMillis: 60_000 });
    const before = dial(paused);
    await once(before, 'remoteSettings');
    paused.signal('SIGSTOP');
    await fill(await servers.client({ only: leader }));
    await leader.says('log compacted', { millis: 60_000 });
    paused.signal('SIGCONT');
    await within(20_000, 'GOAWAY', once(before, 'goaway'));
    assert.equal(await checks(), ['/ready', '/readyz', '/health', 'grpc']);
    const read = onlyThere.get('key 0');
    await within(60_000, 'the settings', once(dial(paused), 'remoteSettings'));
    assert.ok(paused.lines.some(({ msg }) => msg === 'snapshot received'));
    await eventually('it is ready again', isReady);
    assert.is((await read)?.value[0], values - keys);
  } finally {
    for (const close of closing) close();
    await servers.stopAll();
  }
});

test.run();
