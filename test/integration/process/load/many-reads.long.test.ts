/**
 * Hundreds of small requests at once, each with a large response, on a real server with 512 MiB.
 * Source: docs/adr/0030.
 */

import { connect } from 'node:http2';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import { encode } from '../../../../src/core/wire/protobuf.ts';
import { RangeRequest, TxnRequest } from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import * as v1 from '../../../../src/proto/generated/quorate/v1/quorate.ts';
import { LeaderRequest } from '../../../../src/proto/generated/v3electionpb/election.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { prefixOf } from '../../../../src/service/proto/grpc/message-splitter.ts';
import { anonymousMiB, Peak } from '../../../bench/process-cost.ts';
import { linux, testWith } from '../../../requirements.ts';
import { type ServerProcess, Servers, within } from '../../../support/process/servers.ts';
import { text } from '../../../support/state/fixtures.ts';

const test = testWith(linux);

const memoryMiB = 512;
let servers: Servers;
let server: ServerProcess;
let client: Client;

test.before.each(async () => {
  // With smaller segments, the log would be compacted before it is read.
  servers = new Servers(['--memory-bytes-max', `${memoryMiB}MiB`, '--segment-bytes-max', '64MiB']);
  const environment = { NODE_OPTIONS: `--max-old-space-size=${memoryMiB / 2}` };
  await servers.add('a', { environment });
  server = await servers.leader();
  client = await servers.client({ timeoutMillis: 60_000 });
  const value = Buffer.alloc(mebibyte, 'v');
  for (let batch = 0; batch < 10; batch++) {
    const put = (n: number) => ({ put: `small/${batch}/${n}`, value: value.subarray(0, 100) });
    await client.txn({ do: Array.from({ length: 1000 }, (_, n) => put(n)) });
  }
  for (let n = 0; n < 8; n++) await client.put(`large/${n}`, value);
  // The first of these leave the log's cache.
  for (let n = 0; n < 40; n++) await client.append(value, { stream: 's' });
});

test.after.each(() => servers.stopAll());

/** Begins 1000 equal calls, and leaves when 40 responses have begun. */
async function flood(path: string, request: Uint8Array): Promise<void> {
  const session = connect(`http://${server.address}`, {
    maxSessionMemory: 500,
    settings: { initialWindowSize: 2 ** 24 },
  });
  session.on('connect', () => session.setLocalWindowSize(2 ** 24));
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  try {
    await new Promise<void>((resolve, reject) => {
      let responses = 0;
      session.on('error', reject).on('close', () => reject(new Error(server.tail())));
      for (let n = 0; n < 1000; n++) {
        const stream = session.request(headers).on('error', reject).resume();
        stream.on('response', ({ 'grpc-message': error }) => {
          if (error !== undefined) reject(new Error(String(error)));
          else if (++responses === 40) resolve();
        });
        stream.end(Buffer.concat([prefixOf(request.length), request]));
      }
    });
  } finally {
    // Inside an event of a stream, Node may free that stream and then use it.
    setImmediate(() => session.destroy());
  }
}

const below = (name: string) => ({ key: text(`${name}/`), range_end: text(`${name}0`) });
const requests = {
  '/etcdserverpb.KV/Range': encode(RangeRequest, below('small')),
  '/etcdserverpb.KV/Txn': encode(TxnRequest, {
    success: [{ request_range: below('large') }],
  }),
  '/v3electionpb.Election/Observe': encode(LeaderRequest, { name: text('large') }),
  '/quorate.v1.Quorate/Read': encode(v1.ReadRequest, { stream: 's', fromSeq: 1 }),
  '/quorate.v1.Quorate/ReadLog': encode(v1.ReadLogRequest, { from: 5 }),
};

for (const [path, request] of Object.entries(requests)) {
  test(`a thousand calls of ${path} fit the memory`, async () => {
    using peak = new Peak(() => anonymousMiB(Number(server.pid)));
    await within(120_000, path, flood(path, request));
    // It does not wait until the reads of the lost client are done.
    assert.is((await client.range({ prefix: 'small/' })).count, 10_000);
    const highest = peak.take();
    assert.ok(highest > 0 && highest <= memoryMiB, `the server took ${highest} MiB`);
  });
}

test.run();
