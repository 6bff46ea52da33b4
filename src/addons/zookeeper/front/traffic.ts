/**
 * What the four-letter words, the metrics and `quorate top` report about the traffic of
 * connections.
 */

import type { EndedRequest, Target } from '../../../core/base/metrics/activity.ts';
import type { Principal } from '../../../service/api/auth/authorizer.ts';
import { named } from '../../../service/state/commands/auth-commands.ts';
import { type ZkError, zkError } from '../../../service/state/zookeeper/znode-commands.ts';
import { type Open, requestCost } from './open-requests.ts';
import type { Read, Write } from './requests.ts';

const errorNames = new Map(Object.entries(zkError).map(([name, code]) => [code, name]));

/** The name of a ZooKeeper error code, such as `noNode`; null for success. */
export function errorName(error: ZkError): string | null {
  return error === zkError.none ? null : (errorNames.get(error) as string);
}

/** Records a finished request in the meter of its operation.
 * @returns the data that the meter of its client needs */
export function ended(open: Open, error: ZkError, sender: Principal, replyBytes: number) {
  const { meter, begun, request } = open;
  return {
    sender,
    operation: meter.name.method,
    millis: meter.end(begun, errorName(error)),
    bytes: open.bytes - requestCost + replyBytes,
    hasFailed: error !== zkError.none,
    target: () => targetOf(request),
  } satisfies EndedRequest;
}

/** The first znode that a request names, for statistics; undefined if it names no znode. */
function targetOf(request: Read | Write): Target | undefined {
  if (request.kind === 'denied') return targetOf(request.write);
  const asked = request.kind === 'write' ? request.request : request;
  const first = 'ops' in asked ? asked.ops[0] : 'reads' in asked ? asked.reads[0] : asked;
  return first !== undefined && 'path' in first ? named('znodes', first.path) : undefined;
}

/** Counts frames and latencies, for one connection or for all connections of a server. */
export class Traffic {
  received = 0;
  sent = 0;
  /** The number of requests that waited for the log, and their total and longest latency,
   * milliseconds. */
  timed = 0;
  totalMillis = 0;
  longestMillis = 0;
  /** The operation code, xid and zxid of a connection's last answered request, not counting pings.
   * The code is null before the first request. */
  lastCode: number | null = null;
  lastXid = 0;
  lastZxid = 0;
  /** When the last answered request arrived, by the monotonic clock, and how long it took,
   * milliseconds. */
  lastArrival = 0;
  lastMillis = 0;

  /** Records the latency of a request that has waited for the log. */
  time(millis: number): void {
    this.timed += 1;
    this.totalMillis += millis;
    this.longestMillis = Math.max(this.longestMillis, millis);
  }

  answered({ xid, code, arrivedAt }: Open, zxid: number, millis: number): void {
    this.lastCode = code;
    // Requests such as `auth` and `setWatches` have fixed negative xids, which must not replace the
    // last real xid.
    if (xid >= 0) this.lastXid = xid;
    this.lastZxid = zxid;
    this.lastArrival = arrivedAt;
    this.lastMillis = millis;
  }

  reset(): void {
    Object.assign(this, new Traffic());
  }
}
