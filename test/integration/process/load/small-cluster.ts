/**
 * Three real servers with 512 MiB each, for the tests that no request, however large, makes one of
 * them exit or exceed its memory. A file that imports this begins with the two tests at its end,
 * which write the data. Its own tests share the cluster, and build on each other.
 *
 * `LARGE=600` sets the MiB of large values, whose list in JSON must fit a response of 2 GiB.
 */

import { readFileSync } from 'node:fs';
import * as http2 from 'node:http2';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import { encode, type MessageType, type Writable } from '../../../../src/core/wire/protobuf.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { anonymousMiB, commandOf, Peak } from '../../../bench/process-cost.ts';
import { linux, testWith } from '../../../requirements.ts';
import { sample } from '../../../soak.ts';
import {
  type LogLine,
  type ServerProcess,
  Servers,
  within,
} from '../../../support/process/servers.ts';
import { text } from '../../../support/state/fixtures.ts';

const test = testWith(linux);

const memoryMiB = 512;
/** Values of 1 MiB, and keys of one lease. */
export const largeKeys = Number(process.env['LARGE'] ?? sample(24, 1200));
export const smallKeys = sample(10_000, 1_500_000);
const quotaMiB = largeKeys + sample(88, 1900);

const flags = [
  ...['--memory-bytes-max', `${memoryMiB}MiB`, '--state-bytes-max', `${quotaMiB}MiB`],
  ...['--catch-up-bytes', '0', '--snapshot-entries', '100'],
  ...['--stabilisation', '300', '--console', 'write'],
];
/** Node.js gives its heap half of a container. */
const environment = { NODE_OPTIONS: `--max-old-space-size=${memoryMiB / 2}` };
/** The largest requests take a second of CPU time, and the test and three servers may share two
 * busy cores. It is not about elections. */
export const startOptions = (seconds: number) => {
  const [min, max] = [`${seconds}s`, `${2 * seconds}s`];
  return { environment, flags: ['--election-timeout-min', min, '--election-timeout-max', max] };
};
/** Ends a test that hangs. It is no goal for speed: two slow cores need over half of it to write
 * 6,000 MiB to three servers. */
export const timeoutMillis = 1_200_000;

export const value = Buffer.alloc(mebibyte, 'v');
/** Most values differ at their beginning. Equal ones take long to sort. */
export const largeValue = (n: number): Buffer =>
  n < 20 ? value : Buffer.from(value).fill(`${n}`, 0, 8);
export const prefixOf = (prefix: string) => ({
  key: text(`${prefix}/`),
  range_end: text(`${prefix}0`),
});
export const everything = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };

export const servers = new Servers(flags);
let peak: Peak;
export let client: Client;
export let address: string;
export let lease: number;

/** What a container would count: the server, and the programs that it has started. MiB. */
function memoryOf({ pid, isRunning }: ServerProcess): number {
  if (!isRunning) return 0;
  const started = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').split(' ');
  // Between fork and exec, a child shows the pages of the server. They exist only once.
  const programs = started.map(Number).filter((one) => commandOf(one) !== commandOf(Number(pid)));
  return programs.reduce((sum, one) => sum + anonymousMiB(one), anonymousMiB(Number(pid)));
}

const isError = ({ level }: LogLine): boolean => Number(level) >= 50;

/** A test after which all servers must run, have logged no error, and have kept their limit. */
export function step(name: string, body: () => Promise<void>): void {
  test(name, async () => {
    const begunAt = performance.now();
    const error = await within(timeoutMillis, name, body()).catch((thrown: unknown) => thrown);
    const highest = Math.round(peak.take());
    console.log(`${highest} MiB, ${Math.round(performance.now() - begunAt)} ms: ${name}`);
    // An assertion below may fail first.
    if (error !== undefined) console.log(error);
    for (const server of servers.all) assert.ok(server.isRunning, server.tail());
    const errors = servers.all.flatMap(({ lines }) => lines.filter(isError));
    assert.equal(errors, []);
    assert.ok(highest > 0 && highest <= memoryMiB, `a server took ${highest} MiB`);
    if (error === undefined) return;
    console.log(servers.all.map((server) => server.tail()).join('\n\n'));
    throw error;
  });
}

/** Does the work for each number below `count`, several at once. */
export async function forEach(count: number, lanes: number, work: (n: number) => Promise<unknown>) {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

export function listOf<T>(length: number, item: (n: number) => T): T[] {
  return Array.from({ length }, (_, n) => item(n));
}

/** The error code of a call; `ok` if it succeeds. */
export function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error) => error.code,
  );
}

/**
 * Makes a call of gRPC, and counts the bytes of its answer without keeping them.
 * @param onBytes gets the count so far, and returns true to end the call
 * @returns the status is null if the caller has ended the call
 */
export function count<Q>(
  path: string,
  [type, request]: readonly [MessageType<Q>, Writable<Q>],
  onBytes?: (bytes: number) => boolean,
): Promise<{ readonly bytes: number; readonly status: number | null }> {
  const session = http2.connect(`http://${address}`, { settings: { initialWindowSize: 2 ** 24 } });
  session.on('connect', () => session.setLocalWindowSize(2 ** 24));
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request(headers);
  const framed = Buffer.from(encode(type, request, new Uint8Array(5)));
  framed.writeUInt8(0);
  framed.writeUInt32BE(framed.length - 5, 1);
  stream.end(framed);
  let bytes = 0;
  return new Promise<{ bytes: number; status: number | null }>((resolve, reject) => {
    const ended = ({ 'grpc-status': status }: http2.IncomingHttpHeaders): void => {
      if (status !== undefined) resolve({ bytes, status: Number(status) });
    };
    session.on('error', reject);
    stream.on('error', reject).on('response', ended).on('trailers', ended);
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (onBytes?.(bytes) === true) resolve({ bytes, status: null });
    });
  }).finally(() => session.destroy());
}

test.before(async () => {
  for (const name of ['a', 'b', 'c']) await servers.add(name, startOptions(10));
  await servers.untilVoters(3);
  peak = new Peak(() => Math.max(...servers.all.map(memoryOf)));
  client = await servers.client({ timeoutMillis });
  address = (await servers.leader()).address;
});

test.after(async () => {
  peak?.[Symbol.dispose]();
  await servers.stopAll();
});

step('a lease gets many small keys', async () => {
  lease = (await client.grantLease({ ttlMillis: 3_600_000 })).id;
  await forEach(smallKeys / 1000, 4, (batch) => {
    const puts = listOf(1000, (n) => ({ put: `small/${batch}/${n}`, value: 'small', lease }));
    return client.txn({ do: puts });
  });
});

step('a follower with data catches up by a snapshot', async () => {
  const follower = servers.all.find((server) => server.address !== address) as ServerProcess;
  const before = Math.floor(largeKeys / 3);
  await forEach(before, 8, (n) => client.put(`large/${n}`, largeValue(n)));
  await follower.kill();
  await forEach(largeKeys - before, 8, (n) =>
    client.put(`large/${before + n}`, largeValue(before + n)),
  );
  // A leader keeps as much log as it has state, in whole segments, and its last entries.
  await forEach(before + 88, 8, async (n) => {
    const { revision } = await client.put(`large/${n % largeKeys}`, largeValue(n % largeKeys));
    if (n % 8 === 0) await codeOf(client.compact(revision));
  });
  await forEach(250, 1, () => client.put('large/0', value.subarray(0, 1)));
  await client.put('large/0', value);
  const from = follower.lines.length;
  await servers.start(follower, startOptions(10));
  const { commitIndex } = await client.status();
  const isLevel = ({ self, appliedIndex }: ClusterStatus): boolean =>
    self.name === follower.name && appliedIndex >= commitIndex;
  await servers.until('the follower has caught up', isLevel, timeoutMillis);
  const own = await servers.client({ only: follower, timeoutMillis });
  assert.is((await own.range({ prefix: '' }, { countOnly: true })).count, smallKeys + largeKeys);
  await follower.says('snapshot installed', { from, millis: 1000 });
});
