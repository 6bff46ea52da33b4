/**
 * Divides the memory of a server (`memory-bytes-max`) among its parts. The setting is about
 * anonymous memory. The pages of the store are not part of it: the kernel takes them back.
 *
 * The shares add up to more than the whole, because the parts are not all full at once.
 * test/integration/process/load/small-memory.soak.test.ts checks them. Source: docs/adr/0030.
 */

import { existsSync, readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { mebibyte } from '../../../core/base/text/units.ts';

/** The least memory that a server should have, bytes. */
export const memoryBytesAdvised = 512 * mebibyte;

/** The memory that is available to this process, bytes. */
export interface Memory {
  readonly machine: number;
  /** The memory limit of the container. Without a limit it is 0, or more than the machine has. */
  readonly container: number;
  /** V8 ends the process when its heap reaches this size. */
  readonly heap: number;
}

/** The memory limits of a server's parts, derived from the setting `memory-bytes-max`, bytes. */
export interface MemoryBudget {
  /** The memory of the whole server: the setting `memory-bytes-max`, or its default. */
  readonly total: number;
  /** The limit for the parts of the state that live on the heap, not in the store: leases, streams,
   * groups and users. */
  readonly stateHeap: number;
  /** Dead objects and buffers that may gather between two full collections. */
  readonly garbage: number;
  /** The limit for the size of V8's young generation. */
  readonly youngGeneration: number;
  /** The limit for proposed commands that wait to be committed by a majority. */
  readonly uncommitted: number;
  /** The limit for applied log entries that stay in memory for followers. */
  readonly logTail: number;
  /** The limit for each send queue of entries or of forwarded commands to another server. */
  readonly peerQueue: number;
  /** The limit for each of: messages of programs that wait to be sent, those that wait to be
   * handled, and those whose handlers run. */
  readonly messages: number;
  /** The limit for the requests, replies and watches of all clients. `ClientMemory` enforces it. */
  readonly clients: number;
}

/** Reads the memory of this machine, and the limits of this process's container and heap. */
export function availableMemory(): Memory {
  const { heap_size_limit: heap } = getHeapStatistics();
  return { machine: totalmem(), container: process.constrainedMemory(), heap };
}

/** Divides a server's memory among its parts.
 * @param wanted `memory-bytes-max`; null: the container's limit, or else half of the machine */
export function memoryBudget(wanted: number | null, memory = availableMemory()): MemoryBudget {
  const { machine, container, heap } = memory;
  const total = wanted ?? (container > 0 && container < machine ? container : machine / 2);
  /** A share of the total for a buffer, capped at the size above which the buffer would not make a
   * server faster. */
  const buffer = (share: number, mebibytesMax: number): number =>
    Math.floor(Math.min(total * share, mebibytesMax * mebibyte));
  /** A share of the total for data on the heap. It is also bounded by V8's heap limit, which
   * Node.js fixes before it runs our code. */
  const onHeap = (share: number): number => Math.floor(Math.min(total, 2 * heap) * share);
  return {
    total: Math.floor(total),
    stateHeap: onHeap(1 / 8),
    garbage: buffer(1 / 16, 64),
    youngGeneration: buffer(1 / 32, 32),
    uncommitted: buffer(1 / 16, 64),
    logTail: buffer(1 / 64, 16),
    peerQueue: buffer(1 / 32, 64),
    messages: buffer(1 / 32, 32),
    clients: Math.min(onHeap(1 / 4), 2048 * mebibyte),
  };
}

/** The anonymous memory that this process uses, and its limit. Empty on systems other than Linux,
 * which only report it together with the mapped pages of the store.
 * @param wanted the setting `memory-bytes-max`; null: its default */
export function memoryUsages(wanted: number | null): readonly Usage[] {
  const path = '/proc/self/status';
  const status = existsSync(path) ? readFileSync(path, 'latin1') : '';
  const kibibytes = /^RssAnon:\s+(\d+)/m.exec(status)?.[1];
  if (kibibytes === undefined) return [];
  const [used, limit] = [Number(kibibytes) * 1024, memoryBudget(wanted).total];
  return [{ name: 'memory', unit: 'bytes', used, limit, overflows: null }];
}
