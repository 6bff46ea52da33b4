/**
 * The election timeouts of the real servers that tests start. They are long, so that a pause of a
 * busy machine causes no election and closes no link. A new cluster does not wait for them, and
 * neither does the successor of a leader that was killed or stopped: its links break at once. Only
 * a leader that falls silent, and a cluster that restarts as a whole, take that long.
 */

import type { ServerOptions } from '../../../src/service/server/embed.ts';

/** Longer timeouts would slow each restart of a whole cluster. */
const millis = { min: 2000, max: 3000 };

let areLong = true;

/** Gives all servers that this process starts from now on the short timeouts of the product. For
 * files that are about elections or measure times, and for demos and benchmarks. */
export function useShortTimeouts(): void {
  areLong = false;
}

/** The timeouts as options of an embedded server. */
export function timeoutOptions(): ServerOptions {
  return areLong ? { electionTimeoutMin: millis.min, electionTimeoutMax: millis.max } : {};
}

/** The timeouts as the environment of a process, so that a test's own flags override them. */
export function timeoutVariables(): Readonly<Record<string, string>> {
  if (!areLong) return {};
  return {
    QUORATE_ELECTION_TIMEOUT_MIN: `${millis.min}ms`,
    QUORATE_ELECTION_TIMEOUT_MAX: `${millis.max}ms`,
  };
}
