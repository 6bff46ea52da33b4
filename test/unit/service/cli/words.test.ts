/**
 * The small judgements of the command line, as tables: what is shown, what is read, how it ends.
 */

import type { Command } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  CommandError,
  type ErrorCode,
  errorTable,
  QuorateError,
} from '../../../../src/core/base/errors.ts';
import { printable } from '../../../../src/core/base/text/one-line.ts';
import {
  readCount,
  readDuration,
  readTargets,
  readWhole,
} from '../../../../src/service/cli/common/arguments.ts';
import {
  describeError,
  exitCodeOf,
  UsageError,
} from '../../../../src/service/cli/common/error-text.ts';
import { buildProgram } from '../../../../src/service/cli/program.ts';
import { jsonBytes } from '../../../../src/service/cli/text/printable.ts';

test('durations', () => {
  const rows: readonly (readonly [string, number])[] = [
    ['5', 5000],
    ['0.5', 500],
    ['5s', 5000],
    ['250ms', 250],
    ['2m', 120_000],
    ['1h30m', 5_400_000],
  ];
  for (const [text, millis] of rows) assert.is(readDuration(text), millis, text);
  for (const text of ['', '0', '-1', '5 s', 'ms', '25h', '1e9', '99999m', 'NaN']) {
    assert.throws(() => readDuration(text), /time/, text);
  }
});

test('numbers', () => {
  assert.is(readWhole('0'), 0);
  assert.is(readCount('12'), 12);
  for (const text of ['', '-1', '1.5', '1e3', '0x10', ' 1', '9007199254740992']) {
    assert.throws(() => readWhole(text), /whole number/, text);
  }
  assert.throws(() => readCount('0'), /from 1/);
});

test('targets add up', () => {
  assert.equal(readTargets('a:1, b:2,', undefined), ['a:1', 'b:2']);
  assert.equal(readTargets('c:3', ['a:1']), ['a:1', 'c:3']);
  assert.throws(() => readTargets(' , ', undefined), /HOST:PORT/);
});

/** What may be empty or any bytes. The settings of a server are checked with each other
 * (server/settings/config). */
const notNames: ReadonlySet<string> = new Set([
  ...['put value', 'txn json', 'work command', 'append data', 'append -c, --content <data>'],
  ...['elect value', 'lock command', 'elect command', 'suggest args', 'set settings'],
  ...['help command', 'set data', 'grant name', 'revoke name'],
]);

test('an empty word, or one that is not UTF-8, never names anything', () => {
  const accepted: string[] = [];
  const validate = (name: string, read: (text: string) => unknown): void => {
    // Keys can be any bytes, and an address that is not text does not resolve.
    const isText = !/<key>|<host:port/.test(name);
    for (const text of isText ? ['', 'caf\udce9'] : ['']) {
      try {
        read(text);
        if (!notNames.has(name)) accepted.push(`${name}: "${text}"`);
      } catch (error) {
        assert.match(
          (error as Error).message,
          /^It |^Expected |^Allowed choices are |is not valid base64|^the key is (?:empty|not UTF-8)/,
          name,
        );
      }
    }
  };
  const walk = (command: Command): void => {
    const name = command.name();
    for (const argument of command.registeredArguments) {
      const { parseArg } = argument;
      validate(`${name} ${argument.name()}`, (text) => parseArg?.(text, undefined as never));
    }
    if (name === 'start') return;
    for (const { parseArg, required, flags } of command.options) {
      if (required) validate(`${name} ${flags}`, (text) => parseArg?.(text, undefined));
    }
    for (const below of command.commands) walk(below);
  };
  walk(buildProgram({ code: 0 }));
  assert.equal(accepted, []);
});

test('nothing that steers a terminal gets through', () => {
  const rows: readonly (readonly [string, string])[] = [
    ['plain täxt 漢字', 'plain täxt 漢字'],
    ['a\tb', 'a\tb'],
    ['a\nb', 'a\\u000ab'],
    ['\u001b[31m', '\\u001b[31m'],
    ['\u009b31m', '\\u009b31m'],
    ['\u202eevil', '\\u202eevil'],
    ['\u007f', '\\u007f'],
  ];
  for (const [text, shown] of rows) assert.is(printable(text), shown);
});

test('bytes in JSON are text, or base64 under another name', () => {
  assert.equal(jsonBytes('data', Buffer.from('ü')), { data: 'ü' });
  assert.equal(jsonBytes('data', Buffer.from('\ufeffx')), { data: '\ufeffx' });
  assert.equal(jsonBytes('data', Uint8Array.of(0xc0, 0x80)), { dataBase64: 'wIA=' });
  assert.equal(jsonBytes('data', new Uint8Array(0)), { data: '' });
});

test('exit codes', () => {
  const unserved: readonly ErrorCode[] = [
    'NOT_LEADER',
    'NO_LEADER',
    'UNREACHABLE',
    'LEADER_CHANGED',
    'TIMEOUT',
    'DISCONNECTED',
    'STOPPING',
    'BEHIND',
    'NOT_MEMBER',
  ];
  for (const code of Object.keys(errorTable) as ErrorCode[]) {
    const expected = unserved.includes(code) ? 3 : 1;
    assert.is(exitCodeOf(new QuorateError(code, 'x')), expected, code);
  }
  assert.is(exitCodeOf(new UsageError('x')), 2);
  assert.is(exitCodeOf(new CommandError('x')), 1);
  assert.is(exitCodeOf(new Error('x')), 1);
});

test('a fault is one line that says what to do next', () => {
  const error = new QuorateError('NO_LEADER', 'nobody\n  is there');
  assert.match(describeError(error), /^nobody is there; run quorate status to see why[^\n]*$/);
  assert.is(describeError('thrown text'), 'thrown text');
  const rows: readonly (readonly [ErrorCode, string, string])[] = [
    [
      'UNREACHABLE',
      'no server answered at a:1 within 1 s (a:1: rejected)',
      'start a server with quorate start',
    ],
    ['NO_LEADER', '1 of 3 voters reachable: no writes until b or c answers', 'run quorate members'],
    [
      'UNREACHABLE',
      'no server answered at a:1 within 1 s (a:1: no answer within 9 ms)',
      'check that server',
    ],
    ['TIMEOUT', 'it may still take effect (an election is in progress)', 'it may have been done'],
    ['LEADER_CHANGED', 'server2 became the leader', 'it may have been done'],
    ['TIMEOUT', 'a:1 did not answer in time', 'set a longer --timeout'],
    ['TIMEOUT', 'server2 did not answer in time', 'it may have been done: check'],
    [
      'TIMEOUT',
      'the write was not confirmed in time; it may still take effect (x)',
      'it may have been done: check',
    ],
  ];
  for (const [code, message, next] of rows) {
    const line = describeError(new QuorateError(code, message));
    assert.ok(line.startsWith(`${message}; ${next}`), line);
  }
  const wantsSecret = 'no server answered: it may need a secret (--secret-file)';
  assert.is(describeError(new QuorateError('NO_LEADER', wantsSecret)), wantsSecret);
});

test.run();
