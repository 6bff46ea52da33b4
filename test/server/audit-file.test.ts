/**
 * The file of the audit log: rotation, faults, and floods of refusals.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Audit } from '../../src/api/base/audit.js';
import type { Clock } from '../../src/base/clock.js';
import { silentLog } from '../../src/base/log.js';
import { nodeClock } from '../../src/network/node-clock.js';
import { AuditFile } from '../../src/server/audit-file.js';
import { createServer } from '../../src/server/embed.js';
import { withFolder } from './with-folder.js';

test('a server that cannot write its audit log does not start', () =>
  withFolder(async (data) => {
    const start = createServer({ listen: '127.0.0.1:0', data, auditLog: `${data}/no/file` });
    assert.match(String(await start.then((server) => server.stop(), String)), /audit-log: ENOENT/);
  }));

test('lines outlast a fault, a gap is marked, and a renamed file is made again', () =>
  withFolder(async (folder) => {
    const path = `${folder}/logs/audit.log`;
    fs.mkdirSync(`${folder}/logs`);
    let heard = (_: string): void => undefined;
    const next = () => new Promise<string>((resolve) => (heard = resolve));
    const log = { ...silentLog, error: (_: unknown, event: string) => heard(event) };
    const clock: Clock = { ...nodeClock, after: (_, then) => nodeClock.after(1, then) };
    const file = (await AuditFile.open(path, { clock, log, waitingCharsMax: 16 })) as AuditFile;
    fs.renameSync(`${folder}/logs`, `${folder}/old`);
    for (const n of [1, 2, 3, 4, 5]) file.write({ n });
    assert.match(await next(), 'cannot be written');
    fs.mkdirSync(`${folder}/logs`);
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

test('a flood of refusals is counted, and crowds out no change', () => {
  let now = 0;
  const lines: { result?: string; refusalsSkipped?: number }[] = [];
  const clock = { wallMillis: () => now, monotonicMillis: () => now };
  const audit = new Audit(clock, (line) => lines.push(line));
  const actor = { protocol: 'etcd', host: '::1', caller: { name: '' }, isRoot: false };
  const refuse = (): void => audit.refused(actor, 'Put', 'root', 'UNAUTHENTICATED');
  for (let count = 0; count < 1500; count++) refuse();
  audit.record(actor, 'put', [], 'ok');
  now += 10;
  refuse();
  assert.equal(
    [lines.length, lines[1000]?.result, lines[1001]?.refusalsSkipped],
    [1002, 'ok', 500],
  );
});

test.run();
