/**
 * What the tests of the client share: a cluster in virtual time, and errors for it to answer with.
 */

import type { ErrorCode, ErrorInfo } from '../../../src/core/base/errors.ts';
import { FakeClock } from '../fake-clock.ts';
import { MemoryCluster } from './memory-cluster.ts';

/** Three servers. */
export const three = ['a:1', 'b:1', 'c:1'];

/** A cluster and its time. */
export function world(addresses: readonly string[] = three) {
  const clock = new FakeClock();
  return { clock, cluster: new MemoryCluster(clock, addresses) };
}

/** An error with this code. */
export function error(code: ErrorCode, more: Partial<ErrorInfo> = {}): ErrorInfo {
  return { code, message: `rejected: ${code}`, ...more };
}
