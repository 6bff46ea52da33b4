/**
 * The check of the outside test accepts what may happen, and names each kind of violation.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Entry, findViolation, type Write } from './history.ts';

/** Each operation takes five microseconds. */
const at = (begun: number) => ({ client: 'ann', register: 'r', begun, ended: begun + 5 });

function write(value: string, version: number, begun: number, more: Partial<Write> = {}): Entry {
  return { op: 'write', outcome: 'ok', value, version, ...at(begun), ...more };
}

function failed(value: string, outcome: Write['outcome'], begun: number, after?: number): Entry {
  return { op: 'write', outcome, value, ...at(begun), ...(after === undefined ? {} : { after }) };
}

function read(value: string, version: number, begun: number): Entry {
  return { op: 'read', value, version, ...at(begun) };
}

function event(value: string, version: number, begun: number, session?: string): Entry {
  return { op: 'event', value, version, ...at(begun), ...(session ? { session } : {}) };
}

const [a, b] = [write('a', 1, 10), write('b', 2, 20)];
const holder = write('a', 1, 10, { token: 7, lockedAt: 5, after: 0 });

const allowed: Record<string, Entry[]> = {
  'reads on both sides of a write': [a, read('', 0, 12), read('a', 1, 12)],
  'an unknown write that never happens': [a, failed('b', 'unknown', 20), read('a', 1, 90)],
  'an unknown write that happens late': [
    ...[a, failed('b', 'unknown', 20)],
    ...[read('a', 1, 50), read('b', 2, 90)],
  ],
  'late events': [a, b, event('a', 1, 50), event('b', 2, 60)],
  'a znode whose watch skips a version': [a, b, event('b', 2, 60, 'x')],
  'a new session that begins earlier': [a, b, event('b', 2, 50, 'x'), event('a', 1, 60, 'y')],
  'a late conflict': [a, b, failed('c', 'conflict', 30, 0)],
  'holders in turn': [holder, write('b', 2, 20, { token: 8, lockedAt: 12, after: 1 })],
};

const forbidden: readonly (readonly [string, RegExp, Entry[]])[] = [
  ['a version that is used again', /write is lost/, [a, write('b', 1, 20)]],
  ['a value that is written twice', /is repeated/, [a, read('a', 2, 20)]],
  ['a value from nowhere', /nobody wrote/, [a, read('x', 2, 20)]],
  ['a value before its write', /nobody wrote/, [a, read('a', 1, 1)]],
  ['an empty value', /nobody wrote/, [read('', 1, 1)]],
  ['a fenced write that is seen', /rejected write/, [failed('a', 'fenced', 1), read('a', 1, 20)]],
  ['a stale read', /not linearizable/, [a, b, read('a', 1, 30)]],
  ['a register that is gone', /not linearizable/, [a, read('', 0, 30)]],
  ['writes in the wrong order', /not linearizable/, [write('a', 2, 10), write('b', 1, 20)]],
  [
    'a read that is older than an event',
    /not linearizable/,
    [a, failed('b', 'unknown', 20), event('b', 2, 30, 'x'), read('a', 1, 40)],
  ],
  ['a conflict without a cause', /not linearizable/, [a, failed('c', 'conflict', 14, 1), b]],
  ['a condition that is ignored', /update is lost/, [a, write('b', 2, 20, { after: 0 })]],
  [
    'the same with an unknown outcome',
    /update is lost/,
    [a, failed('b', 'unknown', 20, 0), read('b', 2, 30)],
  ],
  ['a skipped event', /watch is wrong/, [a, b, event('b', 2, 30)]],
  ['a repeated event', /watch is wrong/, [a, event('a', 1, 30), event('a', 1, 40)]],
  [
    'a session that goes back',
    /watch is wrong/,
    [a, b, event('b', 2, 30, 'x'), event('a', 1, 40, 'x')],
  ],
  ['an old token', /two holders/, [holder, write('b', 2, 20, { token: 6, lockedAt: 18 })]],
  ['overlapping holders', /two holders/, [holder, write('b', 2, 20, { token: 8, lockedAt: 9 })]],
];

for (const [name, history] of Object.entries(allowed)) {
  test(`allows ${name}`, () => assert.is(findViolation(history), null));
}

for (const [name, reason, history] of forbidden) {
  test(`finds ${name}`, () => assert.match(String(findViolation(history)), reason));
}

test.run();
