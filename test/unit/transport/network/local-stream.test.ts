/**
 * The stream between a client and the server of its own process.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { BatchRequest } from '../../../../src/proto/generated/quorate/v1/quorate.ts';
import { encode } from '../../../../src/proto/protobuf.ts';
import { localStreams } from '../../../../src/transport/network/local-stream.ts';
import { call } from '../../../support/api/batch-line.ts';
import { Talker } from '../../../support/api/talker.ts';

test('a client has its frames for itself: the server has others', async () => {
  const talker = new Talker();
  await talker.exchange(talker.append(1, 'kept'));
  const [client, server] = localStreams(talker.clock, 'client');
  const got: Uint8Array[] = [];
  client.onFrames((frames) => got.push(...frames));
  talker.front.accept(server);
  client.send([encode(BatchRequest, { calls: [call(1, 'read')] })]);
  await talker.settle();
  assert.match(Buffer.concat(got).toString(), 'kept');
  for (const { buffer } of got) new Uint8Array(buffer).fill(0);
  const [again] = await talker.exchange(call(2, 'read'));
  assert.is(Buffer.from(again?.response.records[0].data).toString(), 'kept');
});

test.run();
