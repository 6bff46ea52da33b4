/**
 * What a program may get wrong, at every argument and every option of the library: it is rejected
 * at once, in one line that names what is wrong, and leaves the client as it was. The cases come
 * from the description by which the calls read (src/service/client/arguments.ts), so none can be
 * forgotten.
 */

import { runInNewContext } from 'node:vm';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { libraryParts } from '../../../../src/addons/library-parts.ts';
import { QuorateError } from '../../../../src/core/base/errors.ts';
import { leadershipTakes, takes } from '../../../../src/service/client/arguments.ts';
import { DeadLetterCalls } from '../../../../src/service/client/calls/dead-letter-calls.ts';
import { GroupCalls } from '../../../../src/service/client/calls/group-calls.ts';
import { KeyCalls } from '../../../../src/service/client/calls/key-calls.ts';
import type { Lease } from '../../../../src/service/client/calls/lease.ts';
import { LeaseCalls } from '../../../../src/service/client/calls/lease-calls.ts';
import { Leadership, LockCalls } from '../../../../src/service/client/calls/lock-calls.ts';
import { OperatorCalls } from '../../../../src/service/client/calls/operator-calls.ts';
import { StreamCalls } from '../../../../src/service/client/calls/stream-calls.ts';
import { world } from '../../../support/client/world.ts';
import {
  type Call,
  calls,
  detached,
  method,
  neverRight,
  places,
  sometimesRight,
} from './wrong-arguments.ts';

/** What a call comes to before any time passes: an error, or undefined. */
async function outcomeOf(call: () => unknown): Promise<unknown> {
  try {
    const result = call();
    if (!(result instanceof Promise)) return undefined;
    const late = new Promise<undefined>((resolve) => setImmediate(resolve, undefined));
    return await Promise.race([
      late,
      result.then(
        () => undefined,
        (error: unknown) => error,
      ),
    ]);
  } catch (error) {
    return error;
  }
}

/** What the description says of arguments. */
function errorOf(call: Call, given: readonly unknown[]): unknown {
  try {
    for (const [at, name] of Object.keys(call).entries()) call[name]?.(given[at]);
    return undefined;
  } catch (error) {
    return error;
  }
}

test('every method of a client is described, its arguments in their order', () => {
  const internal = ['copyLease', 'skipRevisions', 'auth', 'changeAuth', 'consoleLink', 'programs'];
  // An embedded server shares these methods, and messages.long.test.ts gives them wrong arguments.
  const messages = ['handle', 'onGap', 'broadcast', 'call', 'flush', 'setTags'];
  const others = ['address', 'clusterId', 'name', 'close', 'readLog', ...internal, ...messages];
  const client = world().cluster.client();
  const methods = Object.keys(client).filter((name) => !others.includes(name));
  assert.equal(calls.map(([name]) => name).sort(), methods.sort());
  const classes = [
    StreamCalls,
    KeyCalls,
    LeaseCalls,
    LockCalls,
    GroupCalls,
    DeadLetterCalls,
    ...libraryParts,
    OperatorCalls,
  ];
  for (const [name, call] of [...calls, ['proclaim', leadershipTakes.proclaim] as const]) {
    const owner =
      [...classes, Leadership].find(({ prototype }) => name in prototype)?.prototype ?? client;
    const [, words = ''] = /\(([^)]*)\)/.exec(String(Reflect.get(owner, name))) ?? [];
    const written = words
      .replace(/,\s*$/, '')
      .split(',')
      .map((word) => word.split('=')[0]?.trim());
    assert.equal(Object.keys(call), written, name);
  }
});

/** A value of another context of this program, as test runners and plugins have them. */
function elsewhere(code: string): never {
  return runInNewContext(code) as never;
}

const shared = new Uint8Array(new SharedArrayBuffer(2)).fill(65);
const lease = { id: 7, ttlMillis: 1000, remainingMillis: 900 } as Lease;
const leader = { key: 'election/a//1', token: 9, value: new Uint8Array(1), lease: 5 };
const options = { append: takes.append.options, put: takes.put.options, read: takes.read.options };

const accepted: readonly (readonly [string, () => unknown, unknown])[] = [
  ['text', () => textOf(takes.put.key('ä€😀')), 'ä€😀'],
  ['long text', () => takes.put.key('€'.repeat(1365)).length, 4095],
  ['a Buffer', () => textOf(takes.put.key(Buffer.from('key'))), 'key'],
  ['shared memory', () => textOf(takes.put.key(shared)), 'AA'],
  ['bytes of another context', () => takes.put.key(elsewhere('new Uint8Array(3)')).length, 3],
  ['options of another context', () => options.append(elsewhere('({ view: 3 })')).view, 3],
  ['a lease', () => options.put({ lease }).lease, 7],
  ['the number of a lease', () => options.put({ lease: 7 }).lease, 7],
  ['the lease that a key has', () => options.put({ lease: 'keep' }).lease, null],
  ['no lease', () => options.put({}).lease, 0],
  ['the leader, as a fence', () => options.put({ fence: leader }).fence?.token, 9],
  ['a number as a fence', () => options.append({ fence: 3 }).fence, 3],
  ['a date', () => options.read({ since: new Date(5) }).since, 5],
  ['a date of another context', () => options.read({ since: elsewhere('new Date(5)') }).since, 5],
];

for (const [what, read, expected] of accepted) {
  test(`accepted: ${what}`, () => assert.is(read(), expected));
}

test('a lease and a fence are accepted in a program that extends all objects', () => {
  Object.assign(Object.prototype, { colour: 'red' });
  try {
    const read = options.put({ lease, fence: leader });
    assert.is(read.lease, 7);
    assert.is(read.fence?.token, 9);
  } finally {
    Reflect.deleteProperty(Object.prototype, 'colour');
  }
});

const rejected: readonly (readonly [() => unknown, RegExp])[] = [
  [() => takes.canStop.names('s1' as never), /^names must be a list of names of members/],
  [() => takes.canStop.names(['s1', 'a\nb']), /^names.* must be one line/],
  [() => takes.canStop.options({ zone: '' }), /^zone must have 1 to 128 bytes, not 0$/],
  [() => takes.put.key('a\ud83d'), /^key has half a character/],
  [() => takes.put.key(''), /^key must have 1 to 2097152 bytes, not 0$/],
  [() => takes.put.key('ä'.repeat(2 ** 20 + 1)), /^key must have 1 to 2097152 bytes, not 2097154$/],
  [() => takes.append.data('x'.repeat(5_000_000)), /^a text of 5000000 characters/],
  [() => takes.append.data(detached), /^data cannot be read: .*detached/],
  [() => options.put({ lease: { ...lease, id: 0 } as Lease }), /^lease must be a lease or its/],
  [() => options.put({ lease: undefined } as never), /^lease must not be undefined/],
  [() => options.put({ lease: null } as never), /^lease must be .*, or 'keep', not null$/],
  [() => options.append({ stream: 'n'.repeat(256) }), /^stream must have 1 to 255 bytes, not 256$/],
  [() => options.append({ stream: 'a\0' }), /^stream must be one line/],
  [() => options.read({ since: new Date('tomorrow') }), /^since must be a valid date$/],
  [() => takes.lock.name('a//b'), /^name must have no \/\/ in it/],
  [() => takes.lock.name('a/'), /^name must have no \/\/ in it/],
  [
    () => takes.range.keys({ prefix: 'a', from: 'b' } as never),
    /^keys must be a key, \{ prefix \}, /,
  ],
  [
    () => takes.range.keys({ from: 'a', to: undefined } as never),
    /^keys\.to must not be undefined/,
  ],
  [() => takes.get.options({ stale: true } as never), /did you mean "consistency: 'stale'"\?$/],
];

for (const [read, expected] of rejected) {
  test(`rejected: ${expected.source}`, () => assert.throws(read, expected));
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

for (const [name, call] of calls) {
  test(`${name} rejects at once what cannot be meant, and the client goes on`, async () => {
    const { clock, cluster } = world();
    const client = cluster.client();
    for (const [what, wrong] of Object.entries(neverRight)) {
      for (const [place, given] of places(call, wrong)) {
        const error = await outcomeOf(() => method(client, name)(...given));
        assert.instance(error, QuorateError, `${place}: ${what}`);
        const { code, message } = error as QuorateError;
        assert.is(code, 'BAD_REQUEST', message);
        assert.match(message, new RegExp(`^(${place}\\b|there is no option "colour")`), what);
        assert.not.match(message, /\n/);
      }
    }
    assert.is((await clock.until(client.append('after'))).seq, 1);
    assert.is((await clock.until(client.put('after', 'x'))).revision, 2);
  });

  test(`${name} takes what its description takes, and says what that says`, async () => {
    const { clock, cluster } = world();
    const client = cluster.client();
    for (const wrong of sometimesRight) {
      for (const [place, given] of places(call, wrong)) {
        const expected = errorOf(call, given);
        const error = await outcomeOf(() => method(client, name)(...given));
        if (expected === undefined) {
          // Each is right by itself, and together they may still contradict each other.
          if (error !== undefined) assert.instance(error, QuorateError, `${place}: ${error}`);
        } else assert.is((error as Error).message, (expected as Error).message);
      }
    }
    await clock.until(client.append('after', { stream: 'after' }));
    await clock.until(client.close());
  });
}

const sameEverywhere: readonly (readonly [string, unknown, RegExp])[] = [
  ['stream', '', /^stream must have 1 to 255 bytes, not 0$/],
  ['stream', 'a\nb', /^stream must be one line/],
  ['limit', 0, /^limit must be a whole number from 1 on, not 0$/],
  ['consistency', 'strong', /^consistency must be one of 'linearizable', 'stale', or .*"strong"$/],
  ['options', null, /^options must be an object of .*, not null$/],
];

for (const [name, wrong, expected] of sameEverywhere) {
  test(`${name}: ${JSON.stringify(wrong)} has the same error in every call`, async () => {
    const client = world().cluster.client();
    const cases = calls.flatMap(([called, call]) =>
      [...places(call, wrong)].flatMap(([place, given]) =>
        place === name ? [{ called, given }] : [],
      ),
    );
    assert.ok(cases.length > 3);
    for (const { called, given } of cases) {
      const error = await outcomeOf(() => method(client, called)(...given));
      assert.match((error as Error | undefined)?.message ?? '', expected, called);
    }
  });
}

test.run();
