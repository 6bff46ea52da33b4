/**
 * What entities, shards and state machines have in common. They run in the background of a program,
 * on the client's other calls, and tell the program of their errors.
 */

import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import type { KeyCalls } from '../calls/key-calls.ts';
import type { LeaseCalls } from '../calls/lease-calls.ts';
import type { StreamCalls } from '../calls/stream-calls.ts';
import type { ClientCore } from '../core.ts';

/** The parts of a client that shards and machines use. */
export interface FleetDeps {
  readonly core: ClientCore;
  readonly keys: KeyCalls;
  readonly leases: LeaseCalls;
  readonly streams: StreamCalls;
  /** Aborted when the client is closed. */
  readonly closing: AbortSignal;
  /** Returns a signal that is aborted when the client next moves to another cluster. */
  readonly cluster: () => AbortSignal;
}

/** Replaces a server's refusal of some keys by one that has the command for the missing grant.
 * Other errors stay as they are. @param grant what follows the role in that command */
export function namingGrant(error: unknown, forbidden: string, grant: string): unknown {
  if (!hasCode(error, 'PERMISSION_DENIED') || !error.message.startsWith('no role')) return error;
  const advice = `to allow it, run: quorate role grant ROLE ${grant}`;
  return new QuorateError(error.code, `no role of this user may ${forbidden}; ${advice}`);
}

/** Where the errors of a set of shards or a machine go. */
interface Reporting {
  readonly onError: ((error: unknown, shard?: number) => void) | undefined;
  /** Names the source of an error that is printed. */
  readonly subject: (shard?: number) => string;
  readonly totals: { errorsTotal: number };
  /** Gets what `onError` throws. */
  readonly fail: (error: unknown) => void;
}

/** Makes the function that counts an error and passes it to the program. It never throws. */
export function reporter({ onError, subject, totals, fail }: Reporting) {
  return (error: unknown, shard?: number): void => {
    totals.errorsTotal += 1;
    try {
      // biome-ignore lint/suspicious/noConsole: an error in the background must not get lost
      if (onError === undefined) console.error(`${subject(shard)}:`, error);
      else if (shard === undefined) onError(error);
      else onError(error, shard);
    } catch (thrown) {
      fail(thrown);
    }
  };
}
