/**
 * `make audit`, with the real npm and a registry that has one advisory.
 */

import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Running } from '../../support/process/running.ts';

/** @param vulnerable the name of a package; null: the registry has no advisories at all */
async function audit(vulnerable: string | null): Promise<[code: number | null, output: string]> {
  const advisory = { id: 1, title: 'a hole', severity: 'high', vulnerable_versions: '*', url: 'u' };
  const server = createServer(({ url = '' }, response) => {
    if (vulnerable === null || !url.endsWith('/bulk')) response.writeHead(404).end('{}');
    else response.end(JSON.stringify({ [vulnerable]: [advisory] }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cache = fs.mkdtempSync(join(tmpdir(), 'quorate-audit-'));
  const running = new Running([process.execPath, 'bin/audit.js'], '.', {
    ...process.env,
    npm_config_registry: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    npm_config_cache: cache,
  });
  const code = await running.ended;
  server.close();
  fs.rmSync(cache, { recursive: true });
  return [code, running.out];
}

test('a vulnerability of a bundled package fails the audit', async () => {
  const [code, output] = await audit('commander');
  assert.match(output, /^commander [\d.]+, high: a hole u$/m);
  assert.is(code, 1);
});

test('one of a tool does not, also if that is for another system', async () => {
  for (const name of ['uvu', 'fsevents']) {
    const [code, output] = await audit(name);
    assert.match(output, /^\d\d+ bundled packages, 0 known vulnerabilities$/m);
    assert.is(code, 0);
  }
});

test('a registry without advisories is a failure, not a clean result', async () => {
  const [code, output] = await audit(null);
  assert.match(output, 'audit: npm has failed');
  assert.is(code, 1);
});

test.run();
