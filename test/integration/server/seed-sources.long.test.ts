/**
 * The sources of peers, with real commands and a real DNS server: what they answer, how they fail,
 * and that a server in this process neither creates a cluster nor hangs because of them.
 */

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer as listener, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { type RawConfig, readConfig } from '../../../src/service/server/settings/config.ts';
import { seedSources } from '../../../src/service/server/settings/seed-sources.ts';
import { examine } from '../../../src/service/tools/doctor/doctor.ts';
import { within } from '../../support/process/servers.ts';
import { DnsServer, redirection } from '../../support/server/dns-server.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-seeds-'));
const dns = await DnsServer.start();
process.env['TEST_DNS_SERVER'] = dns.environment.TEST_DNS_SERVER;
await import(redirection);
test.after(() => {
  dns.socket.close();
  rmSync(directory, { recursive: true });
});

/** The addresses of a command or of DNS names, or why there are none. */
function answerOf(of: string | readonly string[], giveUp = new AbortController()): Promise<string> {
  const given = typeof of === 'string' ? { peersCommand: of } : { peersSrv: of };
  const [source] = seedSources({ peers: [], peersSrv: [], peersCommand: null, ...given });
  assert.ok(source);
  const answer = source.ask(giveUp.signal).then(String, (error: Error) => error.message);
  return within(10_000, 'an answer', answer);
}

test('a command gives addresses, or one reason why not', async () => {
  const listeners = process.listenerCount('exit');
  const rows = [
    [
      "printf '10.0.0.1\\ta:1,b.test\\r\\nhttp://c:2 fd00::1\\n'; echo warning >&2",
      '10.0.0.1:5555,a:1,b.test:5555,c:2,[fd00::1]:5555',
    ],
    ['cat', 'it prints no address'],
    ['echo a:1 None', 'it prints "None", which is not host:port'],
    ["printf '\\033[1m<html>'", 'it prints "\\u001b[1m<html>", which is not host:port'],
    ["echo a:1; printf '%0500000d\\nlast' 0 >&2; exit 3", 'it ends with code 3: last'],
    ['kill -9 $$', 'it ends with SIGKILL'],
  ] as const;
  for (const [command, answer] of rows) assert.is(await answerOf(command), answer, command);
  assert.is(process.listenerCount('exit'), listeners);
  assert.match(await answerOf('while echo a:1; do :; done'), /^it prints more than 64 ?KiB$/);
});

test('SRV records give addresses if one of the names has any', async () => {
  dns.records.set('one.test', ['A.test:1', 'b.test:2', 'c.test:0']);
  dns.records.set('two.test', ['d.test:3']).set('empty.test', []).set('none.test', ['.:1']);
  const answer = await answerOf(['unknown.test', 'one.test', 'two.test']);
  assert.equal(answer.split(',').sort(), ['a.test:1', 'b.test:2', 'd.test:3']);
  assert.is(
    await answerOf(['unknown.test', 'empty.test', 'none.test']),
    'unknown.test: the name does not exist, empty.test: the name has no SRV records, ' +
      'none.test: no record names a server',
  );
});

test('a question to a silent DNS server can be given up', async () => {
  dns.isSilent = true;
  const giveUp = new AbortController();
  dns.socket.once('message', () => giveUp.abort());
  assert.is(await answerOf(['one.test'], giveUp), 'one.test: it does not answer in time');
  dns.isSilent = false;
});

/** Any free port and no mDNS: without peers, such a server creates a cluster as it starts. */
function optionsOf(id: string) {
  return { id, data: join(directory, id), listen: '127.0.0.1:0', mdns: false };
}

test('a server whose command fails creates no cluster, and says why', async () => {
  let log = silentLog;
  const warned = new Promise((resolve) => {
    log = { ...silentLog, warn: (fields) => void ('reason' in fields && resolve(fields)) };
  });
  const peersCommand = 'echo denied >&2; exit 1';
  const server = await createTestServer({ ...optionsOf('a'), peersCommand, leader: true, log });
  try {
    assert.is(server.status().clusterId, null);
    const reason = 'peers-command: it ends with code 1: denied';
    assert.equal(await within(10_000, 'a warning', warned), { reason });
    assert.is(server.status().self.waitingFor, `the addresses of its peers; ${reason}`);
  } finally {
    await server.stop();
  }
});

test('a server that stops ends all processes of a command that hangs', async () => {
  const watcher = listener();
  await once(watcher.listen(0, '127.0.0.1'), 'listening');
  const { port } = watcher.address() as AddressInfo;
  const connected = once(watcher, 'connection') as Promise<[Socket]>;
  const peersCommand = `'${process.execPath}' -e 'net.connect(${port}, "127.0.0.1")' | cat`;
  const server = await createTestServer({ ...optionsOf('b'), peersCommand });
  const [socket] = await within(15_000, 'the command starts', connected);
  try {
    const closed = once(socket.resume(), 'close');
    await server.stop();
    await within(3000, 'the command ends', closed);
  } finally {
    socket.destroy();
    watcher.close();
  }
});

test('settings that would leave a server without its source are errors', () => {
  const config = join(directory, 'server.yaml');
  writeFileSync(config, 'peers-command:');
  const rows: readonly (readonly [RawConfig, RegExp])[] = [
    [{ peersCommand: ' ' }, /^--peers-command: give a command/],
    [{ config }, /peers-command: give a command/],
    [{ peersSrv: '' }, /is not a DNS name/],
    [{ expect: 'srv' }, /give peers-srv/],
    [{ expect: 'srv', peersSrv: 'a.test', peers: 'b' }, /no other peers/],
    [{ expect: 'srv', peersSrv: 'a.test' }, /^$/],
    [{ expect: '3', peersCommand: 'true', mdns: false }, /^$/],
  ];
  for (const [flags, errors] of rows) {
    const read = readConfig({ flags, environment: {} });
    assert.match(read.ok ? '' : read.errors.join(), errors);
  }
});

test('the doctor asks each source', async () => {
  const found: string[] = [];
  const flags = { ...optionsOf('c'), peersSrv: 'unknown.test', peersCommand: 'echo 127.0.0.1:1' };
  for await (const { check, verdict, message } of examine(flags, [])) {
    if (check === 'peers') found.push(`${verdict} ${message}`);
    if (found.length === 2) break;
  }
  assert.equal(found, [
    'problem peers-srv: unknown.test: the name does not exist',
    'ok peers-command: 127.0.0.1:1',
  ]);
});

test.run();
