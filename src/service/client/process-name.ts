/**
 * The name under which a process holds locks, so that an operator can find it.
 */

import { hostname } from 'node:os';

/** The host name and the process id, such as `web-3:4711`. */
export function processName(): string {
  return `${hostname()}:${process.pid}`;
}
