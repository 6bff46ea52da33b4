/**
 * Checks that the front ends give back the memory of their clients (docs/adr/0030). Worlds send too
 * little to fill the budget, so its limits are in
 * test/unit/service/api/admission/client-memory.test.ts.
 */

import type { Account, ClientMemory } from '../../../src/service/api/admission/client-memory.ts';
import { demand } from './violation.ts';

/** A connection without a call has no memory. */
export function checkIdle({ transitBytes, keptBytes }: Account): void {
  demand(
    transitBytes === 0 && keptBytes === 0,
    () => `a connection without calls has ${transitBytes} bytes in transit, and keeps ${keptBytes}`,
  );
}

/** Nothing is counted at a server without connections, but the calls that were just cancelled. */
export function checkUnused(memory: ClientMemory): void {
  const used = memory.usage().used - memory.abandonedBytes;
  demand(used === 0, () => `all clients have left, but ${used} bytes are counted for them`);
}
