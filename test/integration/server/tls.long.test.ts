/**
 * gRPC and JSON with TLS, on the one port and on a further one: who is served, and who is not.
 */

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { get as getTls } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { connect as connectTls, createServer as listenTls } from 'node:tls';
import { credentials } from '@grpc/grpc-js';
import * as assert from 'uvu/assert';
import { anyAccount } from '../../../src/core/transport/port/admission.ts';
import { batchProtocol } from '../../../src/core/transport/port/client-path.ts';
import { clientPathOf, validateAccess } from '../../../src/core/transport/port/http-access.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import { openssl, testWith } from '../../requirements.ts';
import { GrpcClient } from '../../support/api/grpc-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { certify } from '../../support/server/certificates.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';

const test = testWith(openssl);

const directory = mkdtempSync(join(tmpdir(), 'quorate-tls-'));
const path = (name: string): string => join(directory, name);
const pem = (name: string): Buffer => readFileSync(path(name));

test.before(() => {
  for (const name of ['ca', 'stranger']) certify(directory, name);
  for (const name of ['server', 'client']) certify(directory, name, 'ca');
});
test.after(() => rmSync(directory, { recursive: true }));

let count = 0;
function start(options: ServerOptions) {
  const files = { certFile: path('server.crt'), keyFile: path('server.key') };
  const data = path(`data${count++}`);
  return createTestServer({ data, ...files, ...options });
}

/** Who gets a page from a port: without TLS, without a certificate, a stranger, a known client. */
async function served(port: number | string): Promise<readonly string[]> {
  const tries = ['plain', 'anonymous', 'stranger', 'client'].map((who) => {
    const url = `://127.0.0.1:${port}/version`;
    const own = ['stranger', 'client'].includes(who) && {
      cert: pem(`${who}.crt`),
      key: pem(`${who}.key`),
    };
    const tls = { ca: pem('ca.crt'), servername: 'localhost', agent: false, ...own };
    const request =
      who === 'plain' ? getPlain(`http${url}`, { agent: false }) : getTls(`https${url}`, tls);
    return new Promise<readonly string[]>((resolve) => {
      request.on('response', (response) =>
        resolve(response.resume().statusCode === 200 ? [who] : []),
      );
      request.on('error', () => resolve([]));
    });
  });
  return (await Promise.all(tries)).flat();
}

test('with trusted authorities, only their clients are served, on both ports', async () => {
  const further = await freePort();
  await using server = await start({ trustedCaFile: path('ca.crt'), etcdListen: [`:${further}`] });
  const [address = ''] = server.addresses;
  for (const port of [address.split(':')[1] ?? '', further]) {
    assert.equal(await served(port), ['client']);
    const known = credentials.createSsl(pem('ca.crt'), pem('client.key'), pem('client.crt'));
    const client = new GrpcClient(`localhost:${port}`, known);
    assert.is((await client.call('Append', { records: [Buffer.from('a')] })).last_seq > 0, true);
    client.close();
  }
  await using library = await connect({ targets: [address] });
  assert.is((await library.append('b')).seq, 3, 'the library shares the one port');
  const bypass = connect({ targets: [`127.0.0.1:${further}`], timeoutMillis: 500 });
  assert.is(
    await bypass.then(
      (client) => client.close(),
      () => 'rejected',
    ),
    'rejected',
  );
});

test('new files count without a restart, once they fit together', async () => {
  const use = (name: string, file: string): void => writeFileSync(path(name), pem(file));
  certify(directory, 'renewed', 'ca');
  for (const type of ['crt', 'key']) use(`own.${type}`, `server.${type}`);
  use('trusted.crt', 'ca.crt');
  const files = { certFile: path('own.crt'), keyFile: path('own.key') };
  const log = new CollectedLog();
  const hasWarned = (text: string) =>
    eventually(text, () => log.lines.some(({ fields }) => `${fields['error']}`.includes(text)));
  await using server = await start({ ...files, trustedCaFile: path('trusted.crt'), log });
  const port = Number(server.addresses[0]?.split(':')[1]);
  const shownName = async (): Promise<unknown> => {
    const own = { cert: pem('client.crt'), key: pem('client.key'), ca: pem('ca.crt') };
    const socket = connectTls({ host: '127.0.0.1', port, servername: 'localhost', ...own });
    await once(socket, 'secureConnect');
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    return subject.CN;
  };
  use('own.crt', 'renewed.crt');
  await hasWarned('key-file is not');
  assert.is(await shownName(), 'server');
  use('own.key', 'renewed.key');
  await eventually('the renewal', async () => (await shownName()) === 'renewed');
  writeFileSync(path('trusted.crt'), '');
  await hasWarned('has no PEM certificate');
  assert.equal(await served(port), ['client']);
  use('trusted.crt', 'stranger.crt');
  await eventually('the new authority', async () => `${await served(port)}` === 'stranger');
});

test('without them, this machine is served in every way', async () => {
  await using server = await start({});
  const port = server.addresses[0]?.split(':')[1] ?? '';
  assert.equal(await served(port), ['plain', 'anonymous', 'stranger', 'client']);
});

test('with auto-tls, a client needs no certificate, and cannot verify the server', async () => {
  const settings = { listen: '127.0.0.1:0', data: path('auto'), mdns: false, autoTls: true };
  await using server = await createTestServer(settings);
  const port = server.addresses[0]?.split(':')[1] ?? '';
  const trusting = { rejectUnauthorized: false, agent: false };
  const [response] = await once(getTls(`https://127.0.0.1:${port}/version`, trusting), 'response');
  assert.is(response.resume().statusCode, 200);
  assert.equal(await served(port), ['plain']);
});

test('other machines need TLS if the server has it, and a proof if it has a secret', () => {
  const cert = { cert: '', key: '' };
  const rows = [
    [null, false, false, [true, true]],
    [null, true, false, [false, false]],
    [null, true, true, [true, true]],
    [cert, false, false, [false, true]],
    [cert, true, false, [false, false]],
    [cert, true, true, [false, true]],
    [{ ...cert, ca: '' }, true, false, [false, true]],
  ] as const;
  for (const [certificates, hasSecret, hasUsers, wanted] of rows) {
    const isServed = (usesTls: boolean): boolean =>
      validateAccess(
        { isOnThisHost: false, usesTls },
        { certificates, hasSecret, hasUsers, isAdmitted: !hasSecret },
      ) === null;
    assert.equal([false, true].map(isServed), wanted);
  }
});

test('a client that has proved nothing to a server with a secret must log in', () => {
  const needsLogin = (remoteAddress: string, hasSecret: boolean) => {
    const socket = { remoteAddress, localAddress: '192.0.2.1' } as Socket;
    let isAdmitted = false;
    anyAccount(hasSecret)(socket, (answer) => {
      isAdmitted = answer;
    });
    return clientPathOf(socket, { certificates: null, hasSecret, hasUsers: true, isAdmitted })
      .needsLogin;
  };
  const all = [
    needsLogin('192.0.2.2', true),
    needsLogin('192.0.2.2', false),
    needsLogin('::1', true),
  ];
  assert.equal(all, [true, false, false]);
});

test('wrong files and a port in use stop the start', async () => {
  writeFileSync(path('empty'), '');
  const { privateKey } = generateKeyPairSync('ed25519');
  writeFileSync(path('ed25519.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await using running = await start({});
  const rows: readonly (readonly [ServerOptions, RegExp])[] = [
    [{ keyFile: path('client.key') }, /key-file is not the key of cert-file/],
    [{ keyFile: path('ed25519.key') }, /key of cert-file: they use different algorithms/],
    [{ certFile: path('missing') }, /cert-file: ENOENT/],
    [{ trustedCaFile: path('empty') }, /trusted-ca-file: .* has no PEM certificate/],
    [{ keyFile: null }, /needs both cert-file and key-file/],
    [{ etcdListen: running.addresses }, /is in use/],
  ];
  for (const [options, error] of rows) {
    const outcome = await start(options).then((server) => server.stop(), String);
    assert.match(String(outcome), error);
  }
});

test('the library uses HTTP/2 only behind a proxy that ends TLS', async () => {
  await using server = await start({});
  const port = Number(server.addresses[0]?.split(':')[1]);
  const own = { cert: pem('server.crt'), key: pem('server.key') };
  for (const ALPNProtocols of [['h2'], [batchProtocol, 'h2']]) {
    const chosen: unknown[] = [];
    const proxy = listenTls({ ...own, ALPNProtocols }, (socket) => {
      const to = { host: '127.0.0.1', port, servername: 'localhost', ca: pem('ca.crt') };
      const onward = connectTls({ ...to, ALPNProtocols: [socket.alpnProtocol as string] });
      onward.once('secureConnect', () => chosen.push(onward.alpnProtocol));
      pipeline(socket, onward, socket, () => undefined);
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    const targets = [`localhost:${(proxy.address() as AddressInfo).port}`];
    await using client = await connect({ targets, tls: { ca: String(pem('ca.crt')) } });
    proxy.close();
    await client.put('key', Buffer.alloc(500_000));
    assert.equal([chosen, (await client.get('key'))?.value.length], [[ALPNProtocols[0]], 500_000]);
  }
});

test.run();
