/**
 * The history that the clients of all three protocols write, and its check.
 *
 * The clients work on registers: keys or znodes that are never deleted. Each write has a value of
 * its own, and each reply names the register's version, which every write increases by one. So the
 * replies show the order of all operations, and linearizability needs no search: this order must
 * agree with real time (Gibbons and Korach, "Testing shared memories", 1997). It is enough to check
 * each register alone (Herlihy and Wing 1990, theorem 1).
 */

import { type Ordered, orderFault } from '../../sim/checkers/linearizability.ts';

interface Operation {
  readonly client: string;
  readonly register: string;
  /** Empty at version 0. */
  readonly value: string;
  /** Microseconds of the monotonic clock that all processes of the machine share. */
  readonly begun: number;
  readonly ended: number;
}

/** A write: plain, on the condition of a version, or with the fence of a lock. */
export interface Write extends Operation {
  readonly op: 'write';
  /** `conflict`, `fenced`: rejected for its condition or its fence. `unknown`: any other error. */
  readonly outcome: 'ok' | 'conflict' | 'fenced' | 'unknown';
  /** The version that it has created, if it is `ok`. */
  readonly version?: number;
  /** The version that the client has read before. With a lock, the server is not told it. */
  readonly after?: number;
  /** The fencing token of the lock, and since when the client had it. */
  readonly token?: number;
  readonly lockedAt?: number;
}

/** A linearizable read. */
export interface Read extends Operation {
  readonly op: 'read';
  readonly version: number;
}

/** What a watch has reported. Both times are those of its arrival. */
export interface WatchEvent extends Operation {
  readonly op: 'event';
  readonly version: number;
  /** Only for ZooKeeper. Its watches may skip versions, and it orders reads within a session. */
  readonly session?: string;
}

/** One line of a client's output. */
export type Entry = Write | Read | WatchEvent;

/** The first violation in a history in which all writes have ended; null: none. */
export function findViolation(history: readonly Entry[]): string | null {
  for (const [register, entries] of groupBy(history, (entry) => entry.register)) {
    const violation = inRegister(entries);
    if (violation !== null) return `${register}: ${violation}`;
  }
  return null;
}

function inRegister(entries: readonly Entry[]): string | null {
  const writes = entries.filter((entry) => entry.op === 'write');
  const versions = new Map<string, number>();
  for (const { value, version } of entries) if (version !== undefined) versions.set(value, version);
  return (
    ambiguity(entries) ??
    wrongOrigin(entries, writes) ??
    brokenLock(writes) ??
    ignoredCondition(writes, versions) ??
    disorder(entries, versions) ??
    wrongEvent(entries.filter((entry) => entry.op === 'event'))
  );
}

/** Finds two values with one version (a lost write), or one value with two (a repeated write). */
function ambiguity(entries: readonly Entry[]): string | null {
  const byVersion = new Map<number, Entry>();
  const byValue = new Map<string, Entry>();
  for (const entry of entries) {
    const { value, version } = entry;
    if (version === undefined) continue;
    const [rival = entry, twin = entry] = [byVersion.get(version), byValue.get(value)];
    if (rival.value !== value) return `a write is lost: ${textOf(rival)}, but ${textOf(entry)}`;
    if (twin.version !== version) return `a write is repeated: ${textOf(twin)}; ${textOf(entry)}`;
    byVersion.set(version, rival);
    byValue.set(value, twin);
  }
  return null;
}

/** Finds a value that nobody had written when it was seen, or whose write was rejected. */
function wrongOrigin(entries: readonly Entry[], writes: readonly Write[]): string | null {
  const byValue = new Map(writes.map((write) => [write.value, write]));
  for (const entry of entries) {
    if (entry.op === 'write' || (entry.version === 0 && entry.value === '')) continue;
    const write = byValue.get(entry.value);
    if (write === undefined || write.begun > entry.ended) return `nobody wrote ${textOf(entry)}`;
    if (write.outcome === 'conflict' || write.outcome === 'fenced') {
      return `a rejected write took effect: ${textOf(entry)}`;
    }
  }
  return null;
}

/**
 * Finds two holders of a lock at once. A client whose fence was accepted has had the lock at least
 * from the time it got it until it sent its write.
 */
function brokenLock(writes: readonly Write[]): string | null {
  const holders = writes
    .filter(({ token, outcome }) => token !== undefined && outcome === 'ok')
    .sort((a, b) => Number(a.version) - Number(b.version));
  for (const [at, next] of holders.entries()) {
    const last = holders[at - 1];
    if (last === undefined) continue;
    if (Number(next.token) <= Number(last.token) || Number(next.lockedAt) < last.begun) {
      return `a lock had two holders: ${textOf(last)}; ${textOf(next)}`;
    }
  }
  return null;
}

type Versions = ReadonlyMap<string, number>;

/** Finds a write that has replaced another version than the one that its client had read. */
function ignoredCondition(writes: readonly Write[], versions: Versions): string | null {
  const wrong = writes.find(({ value, after }) => {
    const version = versions.get(value);
    return after !== undefined && version !== undefined && version !== after + 1;
  });
  return wrong === undefined ? null : `an update is lost: ${textOf(wrong)}`;
}

/** Finds two operations whose versions contradict their order in time. */
function disorder(entries: readonly Entry[], versions: Versions): string | null {
  const fault = orderFault(entries.flatMap((entry) => ordered(entry, versions) ?? []));
  return fault === null ? null : `not linearizable: ${fault}`;
}

/** The write of version n has the place 2n, and what has seen it comes next. */
function ordered(entry: Entry, versions: Versions): Ordered | null {
  const { begun, ended } = entry;
  const what = textOf(entry);
  // These two may be old news. They only show that a version existed when they ended.
  const existed = (version: number) => ({ begun: 0, ended, place: 2 * version + 1, what });
  if (entry.op === 'event') return existed(entry.version);
  if (entry.op === 'read') return { begun, ended, place: 2 * entry.version + 1, what };
  if (entry.outcome === 'conflict') return existed(Number(entry.after) + 1);
  const version = versions.get(entry.value);
  if (version === undefined) return null;
  return { begun, ended: entry.outcome === 'ok' ? ended : null, place: 2 * version, what };
}

/** Finds an event that a watch has skipped, repeated, or reported out of order. */
function wrongEvent(events: readonly WatchEvent[]): string | null {
  const lastVersions = new Map<string, number>();
  for (const event of events) {
    const { client, session, version } = event;
    const last = lastVersions.get(`${client} ${session}`) ?? 0;
    const fits = session === undefined ? version === last + 1 : version >= last;
    if (!fits) return `a watch is wrong after version ${last}: ${textOf(event)}`;
    lastVersions.set(`${client} ${session}`, version);
  }
  return null;
}

function textOf({ register: _, client, op, ...details }: Entry): string {
  return `${op} of ${client} ${JSON.stringify(details)}`;
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? [];
    group.push(item);
    groups.set(keyOf(item), group);
  }
  return groups;
}
