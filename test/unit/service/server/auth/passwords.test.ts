/**
 * Passwords: the limits for wrong ones, the queue, and bcrypt in its thread.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../../src/core/base/clock.ts';
import { silentLog } from '../../../../../src/core/base/log.ts';
import { BcryptThread } from '../../../../../src/service/server/auth/bcrypt-thread.ts';
import { Passwords } from '../../../../../src/service/server/auth/passwords.ts';
import { isPasswordHash } from '../../../../../src/service/state/commands/auth-commands.ts';

/** Passwords of one letter that are their own hashes, with a clock and a thread that wait. */
class Bench {
  now = 0;
  hashes = 0;
  readonly answers: string[] = [];
  readonly #waiting: (() => void)[] = [];
  readonly #passwords = new Passwords({
    clock: { monotonicMillis: () => this.now } as Clock,
    log: silentLog,
    thread: { hash: (password, _, answer) => void this.#waiting.push(() => answer(password)) },
  });

  /** The right password is `r`. */
  begin(host: string, name: string, password: string): void {
    this.#passwords.verify({ host, name, password }, 'r', (outcome) => {
      this.answers.push(`${host} ${outcome.ok ? outcome.value : outcome.error.code}`);
    });
  }

  /** Lets the thread work until it is idle. @returns the last answer */
  finish(): string | undefined {
    for (; this.#waiting.length > 0; this.hashes++) this.#waiting.shift()?.();
    return this.answers.at(-1);
  }

  attempt(host: string, name: string, password: string): string | undefined {
    this.begin(host, name, password);
    return this.finish();
  }
}

test('a host with many wrong passwords is rejected for a while, also with a right one', () => {
  const bench = new Bench();
  assert.is(bench.attempt('a', 'ann', 'r'), 'a true');
  for (let i = 0; i < 100; i++) bench.begin('a', `user${i}`, 'w');
  bench.finish();
  assert.is(bench.hashes, 1 + 30);
  assert.is(bench.attempt('a', 'ann', 'r'), 'a OVERLOADED');
  assert.is(bench.attempt('b', 'ann', 'r'), 'b true');
  bench.now += 500;
  assert.is(bench.attempt('a', 'ann', 'r'), 'a true');
});

test('guesses at one user from many hosts are limited, and do not lock the user out', () => {
  const bench = new Bench();
  for (let i = 0; i < 100; i++) bench.attempt(`host${i % 20}`, 'ann', 'w');
  assert.is(bench.hashes, 20, 'each host has one guess');
  assert.is(bench.attempt('own', 'ann', 'r'), 'own true');
});

test('hosts take turns, and a full queue rejects the host that has filled it', () => {
  const bench = new Bench();
  for (let i = 0; i < 1025; i++) bench.begin('a', `user${i}`, 'w');
  bench.begin('b', 'ann', 'r');
  assert.equal(bench.answers, ['a OVERLOADED']);
  bench.finish();
  assert.is(bench.answers.indexOf('b true'), 3);
});

test('a right password is hashed only once, and makes no other one right', () => {
  const bench = new Bench();
  for (let i = 0; i < 1000; i++) bench.begin('a', 'ann', 'r');
  bench.finish();
  assert.equal([bench.hashes, new Set(bench.answers)], [1, new Set(['a true'])]);
  for (let i = 0; i < 2; i++) assert.is(bench.attempt('a', 'ann', 'w'), 'a false');
  assert.is(bench.attempt('a', 'ann', 'a hash of another length'), 'a false');
});

test('the thread makes and checks hashes of bcrypt, and outlasts an error', async () => {
  const thread = new BcryptThread();
  const hash = (password: string, salt: string | number) =>
    new Promise<string | Error>((done) => thread.hash(password, salt, done));
  assert.instance(await hash('a', 'no salt'), Error);
  // From libxcrypt, which is another implementation.
  const known = '$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW';
  assert.is(await hash('U*U', known), known);
  const [first, second] = [await hash('a', 4), await hash('a', 4)];
  assert.ok(isPasswordHash(String(first)) && first !== second);
});

test.run();
