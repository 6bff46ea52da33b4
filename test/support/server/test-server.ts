/**
 * A real server in the process of a test.
 */

import { silentLog } from '../../../src/base/log.ts';
import { mebibyte } from '../../../src/base/text/units.ts';
import { createServer, type ServerOptions } from '../../../src/server/embed.ts';
import type { Server } from '../../../src/server/server.ts';
import { timeoutOptions } from './election-timeouts.ts';

/** Like `createServer`, on any free port of loopback, without mDNS or a log, with long election
 * timeouts, and with small segments, however much a test writes. */
export function createTestServer(options: ServerOptions): Promise<Server> {
  const defaults = { listen: '127.0.0.1:0', mdns: false, segmentBytesMax: 4 * mebibyte };
  // Elsewhere a server would make a secret, which most clients of the tests do not have.
  const accounts = process.platform === 'linux' ? {} : { localAccounts: ['all'] };
  return createServer({
    ...defaults,
    ...accounts,
    log: silentLog,
    ...timeoutOptions(),
    ...options,
  });
}
