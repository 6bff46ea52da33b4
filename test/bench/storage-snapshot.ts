/**
 * A large state on three servers: what appends feel while each of them sends a backup of it, and
 * how soon the leader serves again after `kill -9`, with that state and as much log to read. One
 * follower is dead by then: so the leader keeps its log, and nobody can take its place.
 */

import type { Client } from '../../src/client/client.js';
import type { Scene } from '../demo/scene.js';
import type { LogLine, ServerProcess, Servers } from '../process/servers.js';
import type { LoadOrder, LoadResult } from './load-messages.js';
import { LoadProcess } from './load-process.js';
import { recordBytes } from './points.js';
import { fill } from './storage-records.js';

const valueBytes = 1000;

/** Keys of one transaction, and transactions on their way at once. */
const keysAtOnce = 100;
const transactionsAtOnce = 8;

/** Enough that a leader never lets go of what the dead follower lacks, bytes. */
const catchUpBytes = 1e12;

/** Sending a snapshot, or starting with its state, milliseconds. */
const snapshotMillisMax = 120_000;

/** Before each measured time. */
const warmMillis = 2000;

/** What was found. */
export interface SnapshotFound {
  readonly fileBytes: number;
  /** Appends before, during and after the snapshots. */
  readonly appends: readonly [LoadResult, LoadResult, LoadResult];
  /** How long each server sent, milliseconds. */
  readonly millis: readonly number[];
  /** Elections since the first measured append. */
  readonly elections: number;
  readonly restart: RestartFound;
}

/** A start after `kill -9`. */
export interface RestartFound {
  /** Until it listened, and until it answered a linearizable read, milliseconds. */
  readonly listenedMillis: number;
  readonly readMillis: number;
  /** What the log said meanwhile of how far it was. */
  readonly progress: readonly string[];
}

/** Measures with a state, and then a log, of `stateBytes`. */
export async function measureSnapshot(
  scene: Scene,
  stateBytes: number,
  seconds: number,
): Promise<SnapshotFound> {
  const { reporter } = scene;
  const flags = ['--stabilisation', '300', '--log-level', 'debug'];
  const servers = scene.servers([...flags, '--catch-up-bytes', `${catchUpBytes}`]);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const client = await servers.client();
  await fillKeys(client, stateBytes);
  reporter.say('the state is there');
  const snapshots = await Snapshots.of(servers);
  const leader = await servers.leader();
  const load = new LoadProcess();
  const order = orderOf(leader, seconds);
  const from = servers.all.map(({ lines }) => lines.length);
  const since = (event: string): readonly LogLine[] =>
    servers.all.flatMap(({ lines }, at) =>
      lines.slice(from[at]).filter(({ msg }) => msg === event),
    );
  const before = await load.measure(order, () => {});
  let sending: Promise<readonly Sent[]> | undefined;
  const during = await load.measure(order, () => {
    sending ??= snapshots.fetch();
  });
  const sent = (await sending) ?? [];
  const after = await load.measure(order, () => {});
  load.end();
  const elections = since('leader elected').length;
  const restart = await measureRestart(servers, leader, stateBytes);
  await servers.stopAll();
  return {
    fileBytes: sent[0]?.bytes ?? 0,
    appends: [before, during, after],
    millis: sent.map(({ millis }) => millis),
    elections,
    restart,
  };
}

interface Sent {
  readonly bytes: number;
  readonly millis: number;
}

/** Takes a backup from each server, and drops it. */
class Snapshots {
  readonly #clients: readonly Client[];

  private constructor(clients: readonly Client[]) {
    this.#clients = clients;
  }

  static async of(servers: Servers): Promise<Snapshots> {
    const timeoutMillis = snapshotMillisMax;
    const one = (only: ServerProcess): Promise<Client> => servers.client({ only, timeoutMillis });
    return new Snapshots(await Promise.all(servers.all.map(one)));
  }

  fetch(): Promise<readonly Sent[]> {
    const one = async (client: Client): Promise<Sent> => {
      const begunAt = performance.now();
      const { parts } = await client.backup({ consistency: 'stale' });
      let bytes = 0;
      for await (const part of parts) if (part.type === 'piece') bytes += part.bytes.length;
      return { bytes, millis: performance.now() - begunAt };
    };
    return Promise.all(this.#clients.map(one));
  }
}

async function fillKeys(client: Client, stateBytes: number): Promise<void> {
  const value = crypto.getRandomValues(new Uint8Array(valueBytes));
  const count = Math.ceil(stateBytes / valueBytes / keysAtOnce);
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) {
      const first = next++ * keysAtOnce;
      const keys = Array.from({ length: keysAtOnce }, (_, i) => `state/${first + i}`);
      await client.txn({ do: keys.map((put) => ({ put, value })) });
    }
  };
  await Promise.all(Array.from({ length: transactionsAtOnce }, lane));
}

function orderOf({ address }: ServerProcess, seconds: number): LoadOrder {
  return {
    type: 'load',
    system: 'quorate',
    targets: [address],
    operation: 'append',
    clients: 1,
    isSpread: false,
    outstanding: 16,
    beginsPerSecond: null,
    batchRecords: 1,
    recordBytes,
    groupRecordsMax: null,
    warmMillis,
    measuredMillis: seconds * 1000,
  };
}

async function measureRestart(
  servers: Servers,
  leader: ServerProcess,
  logBytes: number,
): Promise<RestartFound> {
  const dead = servers.running.find((server) => server !== leader) as ServerProcess;
  await dead.kill();
  const client = await servers.client();
  await fill(client, Math.ceil(logBytes / recordBytes));
  await client.put('last', 'written');
  await leader.kill();
  const from = leader.lines.length;
  const begunAt = performance.now();
  const peers = servers.running.map(({ address }) => address);
  leader.launch({ peers, flags: ['--catch-up-bytes', `${catchUpBytes}`] });
  await leader.says('listening', { from, millis: snapshotMillisMax });
  const listenedMillis = performance.now() - begunAt;
  const reader = await servers.client({ only: leader, timeoutMillis: snapshotMillisMax });
  const last = await reader.get('last');
  const readMillis = performance.now() - begunAt;
  // It was the last thing written: an answer without it came before the log was applied.
  if (last === null) throw new Error('a read was answered before the log was applied');
  const reported = leader.lines
    .slice(from)
    .filter(({ msg }) => /^(reading|applying) the /.test(msg));
  return { listenedMillis, readMillis, progress: reported.map(({ msg }) => msg) };
}
