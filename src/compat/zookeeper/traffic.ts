/**
 * What the four-letter words report about the traffic of connections.
 */

import type { Open } from './open-requests.js';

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
  lastCameAt = 0;
  lastMillis = 0;

  /** A request has waited this long for the log. */
  time(millis: number): void {
    this.timed += 1;
    this.totalMillis += millis;
    this.longestMillis = Math.max(this.longestMillis, millis);
  }

  answered({ xid, code, cameAt }: Open, zxid: number, millis: number): void {
    this.lastCode = code;
    // Proofs and restored watches have fixed, negative xids.
    if (xid >= 0) this.lastXid = xid;
    this.lastZxid = zxid;
    this.lastCameAt = cameAt;
    this.lastMillis = millis;
  }

  reset(): void {
    Object.assign(this, new Traffic());
  }
}
