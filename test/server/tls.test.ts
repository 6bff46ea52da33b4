/**
 * gRPC and JSON with TLS, on the one port and on a further one: who is served, and who is not.
 */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { get as getTls } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../src/client/connect.js';
import { createServer, type ServerOptions } from '../../src/server/embed.js';
import { accessFault } from '../../src/transport/clients/http-access.js';
import { GrpcClient } from '../front/grpc-client.js';
import { freePort } from '../process/free-port.js';

const folder = mkdtempSync(join(tmpdir(), 'quorate-tls-'));
const path = (name: string): string => join(folder, name);
const pem = (name: string): Buffer => readFileSync(path(name));

/** Makes NAME.crt and NAME.key. @param signer @default it signs itself */
function certify(name: string, signer?: string): void {
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`;
  const files = ` -keyout ${name}.key -out ${name}.crt -addext subjectAltName=DNS:localhost`;
  const signed = signer === undefined ? '' : ` -CA ${signer}.crt -CAkey ${signer}.key`;
  execFileSync('openssl', (words + files + signed).split(' '), { cwd: folder, stdio: 'pipe' });
}

test.before(() => {
  for (const name of ['ca', 'stranger']) certify(name);
  for (const name of ['server', 'client']) certify(name, 'ca');
});
test.after(() => rmSync(folder, { recursive: true }));

let count = 0;
function start(options: ServerOptions) {
  const files = { certFile: path('server.crt'), keyFile: path('server.key') };
  const data = path(`data${count++}`);
  return createServer({ listen: '127.0.0.1:0', data, mdns: false, ...files, ...options });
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
      () => 'refused',
    ),
    'refused',
  );
});

test('without them, this machine is served in every way', async () => {
  await using server = await start({});
  const port = server.addresses[0]?.split(':')[1] ?? '';
  assert.equal(await served(port), ['plain', 'anonymous', 'stranger', 'client']);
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
      accessFault({ isOnThisHost: false, usesTls }, { certificates, hasSecret, hasUsers }) === null;
    assert.equal([false, true].map(isServed), wanted);
  }
});

test('wrong files and unprotected ports stop the start', async () => {
  writeFileSync(path('empty'), '');
  await using running = await start({});
  const rows: readonly (readonly [ServerOptions, RegExp])[] = [
    [{ keyFile: path('client.key') }, /key-file is not the key of cert-file/],
    [{ certFile: path('missing') }, /cert-file: ENOENT/],
    [{ trustedCaFile: path('empty') }, /trusted-ca-file: .* has no PEM certificate/],
    [{ keyFile: null }, /needs both cert-file and key-file/],
    [{ etcdListen: ['0.0.0.0:2379'] }, /etcd-listen: other machines can reach/],
    [{ etcdListen: running.addresses }, /is in use/],
  ];
  for (const [options, error] of rows) {
    const outcome = await start(options).then((server) => server.stop(), String);
    assert.match(String(outcome), error);
  }
});

test.run();
