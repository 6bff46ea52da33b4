/**
 * The file of the audit log: rotation, faults, and floods of rejections.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../src/core/base/clock.ts';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { Audit } from '../../../src/service/api/auth/audit.ts';
import { AuditFile } from '../../../src/service/server/auth/audit-file.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

test('a server that cannot write its audit log does not start', () =>
  withDirectory(async (data) => {
    const start = createTestServer({ listen: '127.0.0.1:0', data, auditLog: `${data}/no/file` });
    assert.match(String(await start.then((server) => server.stop(), String)), /audit-log: ENOENT/);
  }));

test('lines outlast a fault, a gap is marked, and a renamed file is made again', () =>
  withDirectory(async (directory) => {
    const path = `${directory}/logs/audit.log`;
    fs.mkdirSync(`${directory}/logs`);
    let heard = (_: string): void => undefined;
    const next = () => new Promise<string>((resolve) => (heard = resolve));
    const log = { ...silentLog, error: (_: unknown, event: string) => heard(event) };
    const clock: Clock = { ...nodeClock, after: (_, then) => nodeClock.after(1, then) };
    const file = (await AuditFile.open(path, { clock, log, waitingCharsMax: 16 })) as AuditFile;
    fs.renameSync(`${directory}/logs`, `${directory}/old`);
    for (const n of [1, 2, 3, 4, 5]) file.write({ n });
    assert.match(await next(), 'cannot be written');
    fs.mkdirSync(`${directory}/logs`);
    assert.match(await next(), 'were lost');
    await file.close();
    const lines = fs
      .readFileSync(path, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    assert.equal(
      lines.map(({ n, linesLost }) => n ?? `${linesLost} lost`),
      [1, 2, '3 lost'],
    );
    assert.equal([file.usages()[0]?.overflows, fs.statSync(path).mode & 0o777], [3, 0o600]);
  }));

test('a flood of rejections is counted, and crowds out no change', () => {
  let now = 0;
  const lines: { result?: string; rejectionsSkipped?: number }[] = [];
  const clock = { wallMillis: () => now, monotonicMillis: () => now };
  const audit = new Audit(clock, (line) => lines.push(line));
  const actor = { protocol: 'etcd', host: '::1', caller: { name: '' }, isRoot: false };
  const reject = (): void => audit.rejected(actor, 'Put', 'root', 'UNAUTHENTICATED');
  for (let count = 0; count < 1500; count++) reject();
  audit.record(actor, 'put', [], 'ok');
  now += 10;
  reject();
  assert.equal(
    [lines.length, lines[1000]?.result, lines[1001]?.rejectionsSkipped],
    [1002, 'ok', 500],
  );
});

test.run();
