/**
 * The leaves of the transport: keys, addresses, words for failures, mDNS's filter.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { serviceTag, sightedAddresses } from '../../../../src/core/transport/libp2p/mdns.ts';
import { generatePeerKey, peerIdOfKey } from '../../../../src/core/transport/libp2p/peer-key.ts';
import {
  completeOptions,
  streamsFitting,
} from '../../../../src/core/transport/libp2p/transport-options.ts';
import { resolveAddresses, resolveHost } from '../../../../src/core/transport/network/addresses.ts';
import { dialError, secretErrors } from '../../../../src/core/transport/network/dial-error.ts';
import {
  hiddenListener,
  listenError,
} from '../../../../src/core/transport/network/listen-error.ts';
import { plainHost } from '../../../../src/core/transport/network/socket-path.ts';
import { within } from '../../../support/transport/transport-world.ts';

const test = suite('small parts of the transport');

const never = new AbortController().signal;

test('a key always gives the same peer id, and another key another', async () => {
  const [one, two] = [await generatePeerKey(), await generatePeerKey()];
  assert.is(peerIdOfKey(one), peerIdOfKey(Uint8Array.from(one)));
  assert.is.not(peerIdOfKey(one), peerIdOfKey(two));
  assert.match(peerIdOfKey(one), /^12D3KooW/);
});

test('what is no key is rejected in one line', () => {
  for (const wrong of [new Uint8Array(0), new Uint8Array(68), Uint8Array.of(8, 1, 18)]) {
    assert.throws(() => peerIdOfKey(wrong), /not an Ed25519 private key/);
  }
});

test('what takes a socket fits into those that there are, and leaves some for others', () => {
  const given = { privateKey: new Uint8Array(0), host: '', port: 0, mdns: false, clusterName: '' };
  const usual = completeOptions(given);
  assert.ok(streamsFitting(16_384, 32).clients >= 10_000);
  assert.equal(
    { ...completeOptions({ ...given, socketsMax: 4096 }), socketsMax: 0 },
    {
      ...usual,
      socketsMax: 0,
    },
  );
  for (const socketsMax of [32, 64, 500, 960]) {
    const all = completeOptions({ ...given, socketsMax });
    const { handshakesMax, handshakesPerHostMax, connectionsMax } = all;
    const { clients, operators } = streamsFitting(socketsMax, 32);
    assert.ok(handshakesMax + connectionsMax <= socketsMax, `${socketsMax}`);
    assert.ok(clients + operators < connectionsMax, `${socketsMax}`);
    assert.ok(handshakesPerHostMax < handshakesMax, `${socketsMax}`);
    assert.ok(clients >= socketsMax / 2, `${socketsMax}`);
  }
});

test('names are resolved to every family, numbers are left alone', async () => {
  assert.equal(await resolveHost('192.0.2.7', never), ['192.0.2.7']);
  assert.equal(await resolveHost('2001:db8::1', never), ['2001:db8::1']);
  assert.ok((await resolveHost('localhost', never)).includes('127.0.0.1'));
  const found = await resolveAddresses(['[2001:db8::1]:7', '192.0.2.7:8'], never);
  assert.equal(found.map(String), ['/ip6/2001:db8::1/tcp/7', '/ip4/192.0.2.7/tcp/8']);
});

test('an address that cannot be dialled reports it in one line', async () => {
  for (const address of ['host', 'host:0', 'host:99999', '', 'a:b:c:1']) {
    try {
      await within(resolveAddresses([address], never), 'a rejection');
      assert.unreachable(address);
    } catch (error) {
      assert.match((error as Error).message, /address|port/);
      assert.not.match((error as Error).message, /\n/);
    }
  }
});

test('one bad address among good ones is skipped', async () => {
  const found = await resolveAddresses(['nonsense', '192.0.2.7:8'], never);
  assert.equal(found.map(String), ['/ip4/192.0.2.7/tcp/8']);
});

test('an IPv4 host is written as such, whoever listens on IPv6', () => {
  const rows: [string, string][] = [
    ['::ffff:192.0.2.7', '192.0.2.7'],
    ['::ffff:c000:207', '192.0.2.7'],
    ['::FFFF:7f00:1', '127.0.0.1'],
    ['192.0.2.7', '192.0.2.7'],
    ['2001:db8::ffff:c000:207', '2001:db8::ffff:c000:207'],
    ['::1', '::1'],
  ];
  for (const [host, expected] of rows) assert.is(plainHost(host), expected);
});

test('failures of a dial are one line each', () => {
  const coded = (code: string): Error => Object.assign(new Error('x'), { code });
  const named = (name: string, message = 'x'): Error => Object.assign(new Error(message), { name });
  const rows: [unknown, RegExp][] = [
    [coded('ECONNREFUSED'), /nothing listens there/],
    [coded('EHOSTUNREACH'), /no route/],
    [named('AbortError'), /no answer in time/],
    [named('InvalidPeerIdError', 'Can not dial self'), /this server itself/],
    [named('EncryptionFailedError', secretErrors.wanted), /may need a secret/],
    [named('EncryptionFailedError'), /not a Quorate server/],
    [named('UnsupportedProtocolError'), /not a Quorate server/],
    [new AggregateError([named('x'), coded('ECONNRESET')], 'all failed'), /reset/],
    [new Error('two\nlines'), /^two$/],
    ['text', /^text$/],
  ];
  for (const [error, expected] of rows) {
    assert.match(dialError(error), expected);
    assert.not.match(dialError(error), /\n/);
  }
});

test('failures to listen name the address and what to do', () => {
  const rows: [string, string, RegExp][] = [
    ['listen EADDRINUSE', '127.0.0.1', /127\.0\.0\.1:4000: port 4000 is in use; stop/],
    ['listen EACCES', '::', /\[::\]:4000: port 4000 needs privileges/],
    ['listen EADDRNOTAVAIL', '192.0.2.7', /no such address/],
    ['Some configured\n /ip4: listen EWEIRD x\n', '::1', /listen EWEIRD x$/],
  ];
  for (const [text, host, expected] of rows) {
    const error = listenError(new Error(text), host, 4000);
    assert.match(error.message, expected);
    assert.not.match(error.message, /\n/);
  }
});

test('a server that nobody else can reach reports it, and what to do', () => {
  const line = hiddenListener('127.0.1.1:5555', '"a" means 127.0.1.1 here');
  assert.match(
    line,
    /no other machine .* 127\.0\.1\.1:5555 only, and "a" .* --listen 0\.0\.0\.0:5555/,
  );
  assert.not.match(line, /\n/);
});

test('the tag of mDNS differs by cluster name and fits a DNS label', () => {
  assert.is(serviceTag('one'), serviceTag('one'));
  assert.is.not(serviceTag('one'), serviceTag('two'));
  for (const label of serviceTag('x'.repeat(500)).split('.')) assert.ok(label.length < 64);
});

test('a server found by mDNS is where its announcement came from', () => {
  // What it says, where that came from, whether that is this machine, and where it is dialled.
  const rows: [string[], string | null, boolean, string[]][] = [
    [['10.0.0.5:1'], '10.0.0.5', false, ['10.0.0.5:1']],
    [['172.17.0.1:1', '10.0.0.5:1'], '10.0.0.5', false, ['10.0.0.5:1', '172.17.0.1:1']],
    [['172.17.0.1:1'], '10.0.0.5', false, ['10.0.0.5:1', '172.17.0.1:1']],
    [['172.17.0.1:1', '127.0.0.1:1'], '10.0.0.5', true, ['10.0.0.5:1', '172.17.0.1:1']],
    [['10.0.0.5:1'], null, false, ['10.0.0.5:1']],
    [['127.0.0.1:1'], '10.0.0.5', false, []],
    [['127.0.0.1:1'], '10.0.0.5', true, ['127.0.0.1:1']],
  ];
  for (const [reported, sender, isHere, expected] of rows) {
    assert.equal(
      sightedAddresses(reported, sender, isHere),
      expected,
      `${reported} from ${sender}`,
    );
  }
});

test.run();
