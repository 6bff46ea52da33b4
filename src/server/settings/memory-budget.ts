/**
 * Divides the memory of a server (`memory-bytes-max`) among its parts. The setting is about
 * anonymous memory. The pages of the store are not part of it: the kernel takes them back.
 *
 * The shares add up to more than the whole, because the parts are not all full at once.
 * test/integration/process/small-memory.test.ts checks them. Source: docs/adr/0030.
 */

import { existsSync, readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { Usage } from '../../base/metrics/usage.js';
import { mebibyte } from '../../base/text/units.js';

/** The least memory that a server should have, bytes. */
export const memoryBytesAdvised = 512 * mebibyte;

/** What this process can have, bytes. */
export interface Memory {
  readonly machine: number;
  /** Limit of the container. Without a limit it is 0, or more than the machine has. */
  readonly container: number;
  /** V8 ends the process when its heap reaches this size. */
  readonly heap: number;
}

/** The limits that follow from the setting, bytes. */
export interface MemoryBudget {
  /** The setting, or its default. */
  readonly total: number;
  /** The parts of the state that are not in the store: leases, streams, groups and users. */
  readonly stateHeap: number;
  /** Dead objects and buffers that may gather between two full collections. */
  readonly garbage: number;
  /** V8's young generation. */
  readonly youngGeneration: number;
  /** Commands that wait for a majority. */
  readonly uncommitted: number;
  /** Applied entries that stay in memory for followers. */
  readonly logTail: number;
  /** Each queue of entries or of forwarded commands to another server. */
  readonly peerQueue: number;
  /** The requests, replies and watches of all clients. See `ClientMemory`. */
  readonly clients: number;
}

/** Looks at this machine and this process. */
export function availableMemory(): Memory {
  const { heap_size_limit: heap } = getHeapStatistics();
  return { machine: totalmem(), container: process.constrainedMemory(), heap };
}

/** @param wanted `memory-bytes-max`; null: the container's limit, or else half of the machine */
export function memoryBudget(wanted: number | null, memory = availableMemory()): MemoryBudget {
  const { machine, container, heap } = memory;
  const total = wanted ?? (container > 0 && container < machine ? container : machine / 2);
  /** Buffers stop growing where more would not make a server faster. */
  const buffer = (share: number, mebibytesMax: number): number =>
    Math.floor(Math.min(total * share, mebibytesMax * mebibyte));
  /** Node.js has fixed the limit of the heap before it runs our code. */
  const onHeap = (share: number): number => Math.floor(Math.min(total, 2 * heap) * share);
  return {
    total: Math.floor(total),
    stateHeap: onHeap(1 / 8),
    garbage: buffer(1 / 16, 64),
    youngGeneration: buffer(1 / 32, 32),
    uncommitted: buffer(1 / 16, 64),
    logTail: buffer(1 / 64, 16),
    peerQueue: buffer(1 / 32, 64),
    clients: Math.min(onHeap(1 / 4), 2048 * mebibyte),
  };
}

/** The anonymous memory of this process. Empty on systems other than Linux, which only report it
 * together with the pages of the store. @param wanted see `memoryBudget` */
export function memoryUsages(wanted: number | null): readonly Usage[] {
  const path = '/proc/self/status';
  const status = existsSync(path) ? readFileSync(path, 'latin1') : '';
  const kibibytes = /^RssAnon:\s+(\d+)/m.exec(status)?.[1];
  if (kibibytes === undefined) return [];
  const [used, limit] = [Number(kibibytes) * 1024, memoryBudget(wanted).total];
  return [{ name: 'memory', unit: 'bytes', used, limit, overflows: null }];
}
