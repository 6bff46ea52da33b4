/**
 * What watches cost: the memory that a server needs for each of them, and how long it takes until
 * the last of 10,000, at 20 clients, has learned of one write, over real sockets. The clients have
 * a process of their own, this one.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { nodeClock } from '../../src/core/base/node-clock.ts';
import type { ClientStream } from '../../src/core/transport/transport.ts';
import { encode } from '../../src/core/wire/protobuf.ts';
import { BatchRequest } from '../../src/proto/generated/quorate/v1/quorate.ts';
import { connect } from '../../src/service/client/connect.ts';
import type { ApiFront } from '../support/api/api-front.ts';
import { call } from '../support/api/batch-line.ts';
import { MemoryCluster } from '../support/client/memory-cluster.ts';
import type { Servers } from '../support/process/servers.ts';

const clientCount = 20;

/** Writes told, and those before them that are not counted. */
const rounds = 15;
const warmRounds = 10;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collect();
  collect();
  return process.memoryUsage().heapUsed;
}

/** A client that never answers. Its handlers are the front's. */
class QuietStream implements ClientStream {
  readonly clientId = 'client';
  readonly silentMillis = 0;
  readonly receivedBytes = 0;
  frames: (frames: readonly Uint8Array[]) => void = () => {};
  ended: (reason: string) => void = () => {};

  send(): boolean {
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.frames = handler;
  }

  onClose(handler: (reason: string) => void): void {
    this.ended = handler;
  }

  onDrain(): void {}

  close(): void {}
}

/** What a watch takes at a server, bytes: half of them of a key each, half of a prefix each. */
export async function memoryOfWatch(watches: number): Promise<number> {
  const cluster = new MemoryCluster(nodeClock, ['a:1']);
  const front = cluster.servers.get('a:1')?.front as ApiFront;
  const streams = Array.from({ length: clientCount }, () => new QuietStream());
  for (const stream of streams) front.accept(stream);
  const before = heapBytes();
  for (let i = 0; i < watches; i++) {
    const key = Buffer.from(`services/region-${i % 10}/instance-${1_000_000 + i}`);
    const end = i % 2 === 0 ? null : Buffer.from(`${key.toString()}~`);
    const calls = [call(i + 1, 'watch', { key, end, fromRevision: 1 })];
    streams[i % clientCount]?.frames([encode(BatchRequest, { calls })]);
  }
  // Until all of them are up to date.
  for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve));
  const bytes = (heapBytes() - before) / watches;
  for (const stream of streams) stream.ended('the bench has ended');
  return bytes;
}

/** From the call of a write until the last who watches its key has it, milliseconds, rising. */
export async function timesToReport(
  servers: Servers,
  reported: number,
): Promise<readonly number[]> {
  const { address } = await servers.add('server1');
  await servers.untilVoters(1);
  const options = { targets: [address], secret: servers.secret, timeoutMillis: 30_000 };
  const clients = await Promise.all(Array.from({ length: clientCount }, () => connect(options)));
  const writer = await connect(options);
  const { revision } = await writer.put('key', 'x'.repeat(256));
  const open = Array.from({ length: reported }, (_, i) =>
    clients[i % clientCount]?.watch({ key: 'key', revision }),
  );
  const next = () => Promise.all(open.map((watch) => watch?.next()));
  await next();
  const times: number[] = [];
  for (let round = -warmRounds; round < rounds; round++) {
    const heard = next();
    const startMillis = performance.now();
    await writer.put('key', 'x'.repeat(256));
    await heard;
    if (round >= 0) times.push(performance.now() - startMillis);
  }
  await Promise.all([...clients, writer].map((client) => client.close()));
  return times.sort((a, b) => a - b);
}
