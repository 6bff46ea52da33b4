/**
 * A real server on the thread of a test. A thread of its own would load the source again, which
 * takes a second.
 */

import { silentLog } from '../../../src/core/base/log.ts';
import { mebibyte } from '../../../src/core/base/text/units.ts';
import { createServerBy, type ServerOptions } from '../../../src/service/server/embed.ts';
import { type Server, startServer } from '../../../src/service/server/server.ts';
import { timeoutOptions } from './election-timeouts.ts';

/** Like `createServer`, on any free port of loopback, without mDNS or a log, with long election
 * timeouts, and with small segments, however much a test writes. */
export function createTestServer(options: ServerOptions): Promise<Server> {
  const defaults = { listen: '127.0.0.1:0', mdns: false, segmentBytesMax: 4 * mebibyte };
  // Elsewhere a server would make a secret, which most clients of the tests do not have.
  const accounts = process.platform === 'linux' ? {} : { localAccounts: ['all'] };
  return createServerBy(startServer, {
    ...defaults,
    ...accounts,
    log: silentLog,
    ...timeoutOptions(),
    ...options,
  });
}
