/**
 * The dependencies that nearly every component of a server has. They are handed in, so that a test
 * can replace the time, and read the log.
 */

import type { Clock } from './clock.ts';
import type { Log } from './log.ts';

export interface BaseDeps {
  readonly clock: Clock;
  readonly log: Log;
}
