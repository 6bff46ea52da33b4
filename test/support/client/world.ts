/**
 * What the tests of the client share: a cluster in virtual time, and ways to expect errors.
 */

import * as assert from 'uvu/assert';
import { type ErrorCode, type ErrorInfo, QuorateError } from '../../../src/base/errors.ts';
import { FakeClock } from '../fake-clock.ts';
import { MemoryCluster } from './memory-cluster.ts';

/** Three servers. */
export const three = ['a:1', 'b:1', 'c:1'];

/** A cluster and its time. */
export function world(addresses: readonly string[] = three) {
  const clock = new FakeClock();
  return { clock, cluster: new MemoryCluster(clock, addresses) };
}

/** What a promise rejects with; fails when it does not. */
export async function errorOf(promise: Promise<unknown>): Promise<QuorateError> {
  const error = await promise.then(
    () => null,
    (reason: unknown) => reason,
  );
  assert.instance(error, QuorateError);
  return error as QuorateError;
}

/** An error with this code. */
export function error(code: ErrorCode, more: Partial<ErrorInfo> = {}): ErrorInfo {
  return { code, message: `rejected: ${code}`, ...more };
}
