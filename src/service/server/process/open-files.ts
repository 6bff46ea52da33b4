/**
 * Determines how many files this process may open (ulimit -n), and how many of them may be incoming
 * connections. The rest is reserved for the log, snapshots, and connections to other servers.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { unlessThrown } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';

/** File descriptors that are reserved for the server itself. In a busy cluster of five, a server
 * needs 24 for Node and the listener, 16 for log segments that are open for reading, and up to 20
 * for snapshots, connections, dials and metrics. */
const ownMax = 64;

/** Below this limit of open files, the server logs a warning. It is enough for 1,000 clients, and
 * few servers have more. */
const wanted = 2048;

/** The maximum number of incoming connections. Logs a warning if that is low. */
export function socketsMax(log: Log): number {
  const files = openFilesMax();
  const sockets = files - Math.min(ownMax, Math.floor(files / 2));
  if (files < wanted) {
    const event = 'only a few clients can connect: increase the limit of open files (ulimit -n)';
    log.warn({ files, sockets, wanted }, event);
  }
  return sockets;
}

/** The open files of this process, and their limit; null: this system does not list them. */
export function openFiles(): { readonly open: number; readonly most: number } | null {
  return unlessThrown(() => ({ open: readdirSync('/proc/self/fd').length, most: openFilesMax() }));
}

/** The limit of open files of this process; Infinity: none is known. Node has already raised the
 * soft limit to the hard limit. */
function openFilesMax(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    return limitOf(/^Max open files +(\S+)/m.exec(limits)?.[1]);
  } catch {
    // Systems other than Linux have no /proc. Node's diagnostic report has the limit too, but takes
    // about 30 ms.
    const report = process.report.getReport() as {
      readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } };
    };
    return limitOf(report.userLimits?.open_files?.soft);
  }
}

function limitOf(value: number | string | undefined): number {
  const limit = Number(value);
  return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : limit;
}
