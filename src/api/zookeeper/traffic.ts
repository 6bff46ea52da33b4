/**
 * What the four-letter words, the metrics and `quorate top` report about the traffic of
 * connections.
 */

import type { EndedRequest, Target } from '../../base/metrics/activity.js';
import { named } from '../../state/commands/auth-commands.js';
import { type ZkError, zkError } from '../../state/zookeeper/znode-commands.js';
import type { Principal } from '../auth/authorizer.js';
import { type Open, requestCost } from './open-requests.js';
import type { Read, Write } from './requests.js';

const errorNames = new Map(Object.entries(zkError).map(([name, code]) => [code, name]));

/** Null: it is no error. */
export function errorName(error: ZkError): string | null {
  return error === zkError.none ? null : (errorNames.get(error) as string);
}

/** Counts the end of a request for its method. @returns what the meter of its client takes */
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

/** The first znode of a request. */
function targetOf(request: Read | Write): Target | undefined {
  if (request.kind === 'denied') return targetOf(request.write);
  const asked = request.kind === 'write' ? request.request : request;
  const first = 'ops' in asked ? asked.ops[0] : 'reads' in asked ? asked.reads[0] : asked;
  return first !== undefined && 'path' in first ? named('znodes', first.path) : undefined;
}

/** Counts of frames and times, of one connection or of all. */
export class Traffic {
  received = 0;
  sent = 0;
  /** Requests that had to wait for the log, and how long they took, milliseconds. */
  timed = 0;
  totalMillis = 0;
  longestMillis = 0;
  /** Of one connection: its last answered request, without pings. Null: it has had none. */
  lastCode: number | null = null;
  lastXid = 0;
  lastZxid = 0;
  /** When that request came, by the monotonic clock, and how long it took, milliseconds. */
  lastArrival = 0;
  lastMillis = 0;

  /** A request has waited this long for the log. */
  time(millis: number): void {
    this.timed += 1;
    this.totalMillis += millis;
    this.longestMillis = Math.max(this.longestMillis, millis);
  }

  answered({ xid, code, arrivedAt }: Open, zxid: number, millis: number): void {
    this.lastCode = code;
    // Proofs and restored watches have fixed, negative xids.
    if (xid >= 0) this.lastXid = xid;
    this.lastZxid = zxid;
    this.lastArrival = arrivedAt;
    this.lastMillis = millis;
  }

  reset(): void {
    Object.assign(this, new Traffic());
  }
}
