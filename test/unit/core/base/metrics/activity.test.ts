/**
 * What a server counts about its clients, and the report that it makes of that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  Activity,
  type ClientMeter,
  type EndedRequest,
} from '../../../../../src/core/base/metrics/activity.ts';
import { byteText, textBytes } from '../../../../../src/core/base/text/byte-text.ts';
import { controlBytesMax } from '../../../../../src/core/transport/messages/control-codec.ts';
import { encode } from '../../../../../src/core/wire/protobuf.ts';
import { TopResponse } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import {
  mostSpecific,
  prefixesOf,
} from '../../../../../src/service/api/quorate/methods/prefixes.ts';
import { topReport } from '../../../../../src/service/api/quorate/methods/top-report.ts';

function stage() {
  const seen = { now: 0, lookups: 0 };
  const activity = new Activity({ monotonicMillis: () => seen.now });
  const open = (address: string) => activity.open({ address, disconnect: () => undefined });
  const send = (client: ClientMeter, key: string, more: Partial<EndedRequest> = {}) => {
    const target = () => {
      seen.lookups += 1;
      return { key: textBytes(key) };
    };
    const sender = { protocol: 'etcd', caller: { name: 'ann' } };
    const request = { sender, operation: 'Put', millis: 1, bytes: 10, hasFailed: false, target };
    client.count({ ...request, ...more });
  };
  const pass = (periods: number): void => {
    for (let left = periods; left > 0; left--) {
      seen.now += 5000;
      activity.endPeriod();
    }
  };
  const report = () => topReport(activity, 's1') as TopResponse;
  const row = (prefix: string) => report().busiest.find((one) => byteText(one.prefix) === prefix);
  return { seen, activity, open, send, pass, report, row };
}

function assertNear(value: number | undefined, expected: number): void {
  assert.ok(Math.abs((value ?? 0) / expected - 1) < 0.25, `${value} is not about ${expected}`);
}

test('rates are those of the last period and the present one', () => {
  const { open, send, pass, report, row } = stage();
  const client = open('h:1');
  for (let at = 0; at < 100; at++) send(client, `a/${at}`, { hasFailed: at < 10 });
  pass(1);
  const { requestsPerSecond, errorsPerSecond, bytesPerSecond } = report().clients[0]!;
  assert.equal([requestsPerSecond, errorsPerSecond, bytesPerSecond], [20, 2, 200]);
  assert.is(row('a/')?.requestsPerSecond, 20);
  pass(1);
  assert.equal([report().clients[0]?.requestsPerSecond, report().busiest], [0, []]);
});

test('among 200,000 connections and prefixes it keeps few, and finds the heavy ones', () => {
  const { seen, activity, open, send, report, row } = stage();
  const [steady, large] = [open('steady:1'), open('large:1')];
  for (let at = 0; at < 200_000; at++) {
    const brief = open(`brief:${at}`);
    send(brief, `${at}/key`);
    brief.close();
    if (at % 2 === 0) send(steady, `hot/${at}`);
    if (at % 20_000 === 0) send(large, 'large/key', { bytes: 1_000_000 });
  }
  assert.is(activity.clients.size, 2);
  assert.ok([...activity.sample()].length <= 1024);
  assert.ok(seen.lookups < 10_000, `${seen.lookups} names were looked for`);
  assertNear(row('hot/')?.requestsPerSecond, 100_000);
  assert.is(row('hot/')?.client?.address, 'steady:1');
  assert.is(row('large/')?.bytesPerSecond, 10_000_000);
  const { busiest, clients } = report();
  const prefixes = busiest.map(({ prefix }) => byteText(prefix));
  assert.equal(prefixes, ['', 'hot/', 'large/', 'large/key'], 'no row is there by chance');
  assert.equal([clients[0]?.address, clients[0]?.isClosed], ['brief', true]);
  assertNear(clients[0]?.requestsPerSecond, 200_000);
});

test('the slowest requests are of different clients, without waits, and last a minute', () => {
  const { open, send, pass, report } = stage();
  const clients = Array.from({ length: 30 }, (_, at) => open(`h:${at}`));
  for (const [at, client] of clients.entries()) {
    for (const millis of [at, 100 + at, 50]) send(client, `k${millis}`, { millis });
    send(client, 'lock', { operation: 'Lock', millis: 9000 });
  }
  const slowest = () => report().slowest.map(({ name }) => byteText(name));
  pass(11);
  assert.equal(
    slowest(),
    Array.from({ length: 20 }, (_, at) => `k${129 - at}`),
  );
  pass(1);
  assert.equal(slowest(), []);
});

test('with the longest names, a report fits into a message between servers', () => {
  const { activity, open, send } = stage();
  const sender = { protocol: 'quorate.v1', caller: { name: '€'.repeat(341) } };
  for (let at = 0; at < 300; at++) {
    const client = open(`[${'f'.repeat(60)}]:${at}`);
    client.watches = at % 3 === 0 ? 9 : 0;
    const more = { sender, bytes: at % 3 === 1 ? 1e6 : 1, millis: at };
    for (let left = at % 3 === 2 ? 2 : 1; left > 0; left--) {
      send(client, `${String(at).padEnd(240, 'k')}/a/b/c/${'k'.repeat(5000)}`, more);
    }
  }
  const report = topReport(activity, 's'.repeat(128));
  assert.equal([report.clients?.length, report.slowest?.[0]?.name.length], [150, 256]);
  assert.ok(encode(TopResponse, report).length < controlBytesMax - 1024);
});

test('a prefix is left out if a longer one has nearly all its weight', () => {
  assert.equal(prefixesOf('/a/b', 'keys'), ['', '/', '/a/', '/a/b']);
  assert.equal(prefixesOf('a/', 'keys'), ['', 'a/']);
  assert.is(prefixesOf('/'.repeat(100), 'keys').length, 9);
  assert.equal(prefixesOf('a:1/b-c', 'keys'), ['', 'a:', 'a:1/', 'a:1/b-', 'a:1/b-c']);
  assert.equal(prefixesOf('/a-b', 'znodes'), ['', '/', '/a-b']);
  const weights = { '': 100, 'a/': 95, 'a/b/': 50, 'a/b/c': 46, 'a/b/cd': 45, b: 0.9 };
  const rows = Object.entries(weights).map(([name, weight]) => {
    return { space: 'keys', prefix: textBytes(name), name, weight };
  });
  const other = { space: 'streams', prefix: textBytes('a/x'), name: 'other', weight: 99 };
  assert.equal(
    mostSpecific([...rows, other], ({ weight }) => weight).map(({ name }) => name),
    ['a/', 'a/b/c', 'a/b/cd', 'other'],
  );
});

test.run();
