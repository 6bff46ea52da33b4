/**
 * Detects which servers run on the same machine, and so fail together.
 */

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { unlessThrown } from '../../core/base/errors.ts';

/** Length of a host id: enough that two of a thousand hosts practically never get the same id. */
const hexDigits = 12;

/**
 * An id of this machine. On Linux it comes from the kernel's boot id: all containers of a machine
 * share it, unlike the host name, and clones of an image do not, unlike /etc/machine-id.
 */
export function detectHostId(): string {
  const bootId = unlessThrown(() => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'));
  // Systems other than Linux have no boot id, so the host name is used.
  const source = bootId ?? hostname();
  return hash('sha256', source, 'hex').slice(0, hexDigits);
}
