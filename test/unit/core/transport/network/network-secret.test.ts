/**
 * The text of a secret and its keys.
 */

import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { KeyedTokenBucket } from '../../../../../src/core/base/token-bucket.ts';
import {
  newSecretText,
  parseSecret,
} from '../../../../../src/core/transport/network/network-secret.ts';

const test = suite('secrets of the network');

const key = (digit: string): string => `/key/swarm/psk/1.0.0/\n/base16/\n${digit.repeat(64)}\n`;

test('a new secret has the form of a swarm key, and is never the same twice', () => {
  const text = newSecretText();
  assert.match(text, /^\/key\/swarm\/psk\/1\.0\.0\/\n\/base16\/\n[0-9a-f]{64}\n$/);
  assert.is.not(text, newSecretText());
  assert.is(Buffer.from(parseSecret(text).spoken).toString('hex'), text.split('\n')[2]);
});

test('the first key is spoken, all are understood, and each has an id of its own', () => {
  const secret = parseSecret(`${key('a')}\r\n${key('B').replaceAll('\n', '\r\n')}`);
  assert.is(secret.spoken[0], 0xaa);
  assert.equal(
    secret.understood.map((one) => one[31]),
    [0xaa, 0xbb],
  );
  assert.is(new Set(secret.ids).size, 2);
  assert.equal(secret.ids, [...parseSecret(key('a')).ids, ...parseSecret(key('b')).ids]);
});

test('the digits of a key alone are that key, also as an editor saves them', () => {
  const digits = 'a'.repeat(64);
  for (const text of [digits, `\ufeff ${digits.toUpperCase()}\r\n`]) {
    assert.equal(parseSecret(text).ids, parseSecret(key('a')).ids);
  }
  assert.equal(parseSecret(`${digits}\n${key('b')}`).ids, parseSecret(key('a') + key('b')).ids);
});

const secretDigits = 'c0ffee'.repeat(11);
const wrong: [string, string, RegExp][] = [
  ['nothing', '', /it is empty/],
  ['white space', ' \n\n', /it is empty/],
  ['too few digits', secretDigits.slice(0, 63), /line 1 should be 64 hex.*\/key\/swarm/],
  ['another base', key('a').replace('16', '64'), /line 2 should be \/base16\//],
  ['a short key', key('a').replace('aa\n', '\n'), /line 3 should be a key: 64 hex/],
  ['what is no hexadecimal', key('g'), /line 3 should be a key/],
  ['a long key', key('a').replace('a\n', `${secretDigits}\n`), /line 3 should be a key/],
  ['half of a second key', `${key('a')}/key/swarm/psk/1.0.0/\n`, /ends within a key/],
  ['too many keys', 'abcde'.split('').map(key).join('\n'), /holds 5 keys, at most 4/],
  ['other text', 'password: c0ffee', /line 1 should be/],
];

for (const [what, text, expected] of wrong) {
  test(`${what} is no secret, and the error says where without saying what`, () => {
    try {
      parseSecret(text);
      assert.unreachable('it was taken');
    } catch (error) {
      const { message } = error as Error;
      assert.match(message, expected);
      assert.not.match(message, /c0ffee|aaaa|gggg|\n/);
    }
  });
}

test('neither JSON nor an inspection shows a key', () => {
  const secret = parseSecret(key('a'));
  for (const shown of [JSON.stringify({ secret }), inspect(secret, true, 9), String(secret)]) {
    assert.not.match(shown, /aaaa|170|\baa\b/);
  }
  for (const id of secret.ids) assert.match(id, /^[0-9a-f]{16}$/);
});

test('a host has a burst and then its pace, others are untouched, and all is forgotten', () => {
  let now = 0;
  const buckets = new KeyedTokenBucket(() => now);
  const taken = (host: string): number => {
    let count = 0;
    while (buckets.take(host, { burst: 50, perSecond: 10 }) === 0) count += 1;
    return count;
  };
  assert.is(taken('192.0.2.1'), 50);
  assert.is(taken('192.0.2.2'), 50);
  now += 1000;
  assert.is(taken('192.0.2.1'), 10);
  assert.is(buckets.size, 2);
  for (let n = 0; n < 100; n += 1) {
    now += 5000;
    assert.is(taken(`198.51.100.${n}`), 50);
  }
  assert.ok(buckets.size <= 4);
  assert.is(taken('192.0.2.1'), 50);
});

test.run();
