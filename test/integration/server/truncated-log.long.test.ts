/**
 * Damage at the end of the log can look like a torn write. A later checkpoint shows the difference.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { openSurvivor } from '../../../src/service/tools/backup/force-new-cluster.ts';
import { verifyDirectory } from '../../../src/service/tools/verify/verify.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const data = fs.mkdtempSync(join(tmpdir(), 'quorate-truncated-log-'));
test.after(() => fs.rmSync(data, { recursive: true }));

const start = () => createTestServer({ data });

test('a log that ends before the checkpoint is damaged, and the store is kept', async () => {
  {
    await using server = await start();
    await using client = await connect({ targets: server.addresses });
    await client.put('key', 'acknowledged');
  }
  const segment = join(data, 'log', fs.readdirSync(join(data, 'log')).sort()[0] as string);
  const bytes = fs.readFileSync(segment);
  fs.writeFileSync(segment, bytes.fill(0, bytes.indexOf('acknowledged')));
  // The first start cuts the tail off. That must not hide the loss.
  for (const _ of [1, 2]) {
    const found: string[] = [];
    await verifyDirectory(data, {
      found: ({ type, reason }) => found.push(`${type}: ${reason}`),
      progress: () => undefined,
    });
    assert.match(found.join(), 'damage: the log has lost the committed entries');
    const outcome = await start().then(
      (server) => server.stop(),
      (error) => error,
    );
    assert.is(outcome?.code, 'DAMAGED');
  }
  const slices: number[] = [];
  const refusal = await openSurvivor(data, { onProgress: (slice) => slices.push(slice) }).then(
    (survivor) => survivor[Symbol.dispose](),
    (error) => error,
  );
  assert.is(refusal?.code, 'DAMAGED');
  assert.match(refusal.message, 'to go on without them');
  assert.ok(slices.some((slice) => slice > 0));
  fs.renameSync(join(data, 'store'), join(data, 'old-store'));
  await (await start()).stop();
});

test.run();
