/**
 * Revoked client certificates on all protocols and ports, and the files that list them.
 */

import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import * as fs from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { portOf } from '../../../src/core/base/encoding/addresses.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { connect } from '../../../src/service/client/connect.ts';
import {
  revocationLists,
  writeClientFiles,
} from '../../../src/service/server/auth/own-certificates.ts';
import { certificateId, revokedIds } from '../../../src/service/server/auth/revocation-list.ts';
import { RevokedClients } from '../../../src/service/server/auth/revoked-clients.ts';
import { readInTime } from '../../../src/service/server/auth/watched-files.ts';
import { openssl, testWith } from '../../requirements.ts';
import { secret, withStage } from '../../support/access/stage.ts';
import { CommandStage, closeStages } from '../../support/cli/command-stage.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { certify } from '../../support/server/certificates.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-revocation-'));
const path = (name: string): string => join(directory, name);
const read = (name: string): Buffer => fs.readFileSync(path(name));
const pem = (name: string): string => String(read(name));
const filesOf = (name: string) => ({ cert: pem(`${name}.crt`), key: pem(`${name}.key`) });
const issue = (name: string, by = secret) => writeClientFiles(by, { name, directory, days: 99 });

test.before(() => fs.writeFileSync(path('secret'), secret, { mode: 0o600 }));
test.after(async () => {
  await closeStages();
  fs.rmSync(directory, { recursive: true });
});

const commands = new CommandStage();
async function cert(line: string): Promise<string> {
  return (await commands.command(`cert ${line} --secret-file ${path('secret')}`)).join('\n');
}

/** The status of a page, or `no answer`. */
async function status(port: number, page: string, tls: object): Promise<number | string> {
  const request = get({ host: 'localhost', port, path: page, agent: false, ...tls });
  return once(request, 'response').then(
    ([response]) => response.resume().statusCode,
    () => 'no answer',
  );
}

/** A connection that the server has answered on. */
async function answered(port: number, tls: object, protocol: string): Promise<TLSSocket> {
  const socket = connectTls({ host: 'localhost', port, ...tls, ALPNProtocols: [protocol] });
  const start = protocol === 'h2' ? 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0' : '';
  socket.on('error', () => undefined);
  socket.write(start || 'GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n');
  await once(socket, 'data');
  return socket;
}

const warnings: string[] = [];
process.on('warning', ({ name }) => name.startsWith('MaxListeners') && warnings.push(name));

/** Shorter than any time after which a server closes a silent connection. */
const soon = () => ({ signal: AbortSignal.timeout(4000) });

test('a revoked client loses its connections and gets no new ones, on every protocol', async () => {
  const [clientCrlFile, metrics] = [path('own.crl'), await freePort()];
  fs.writeFileSync(clientCrlFile, await cert('crl'));
  const options = { tls: true, clientCrlFile, metricsListen: `:${metrics}`, metricsTls: true };
  await withStage(options, async (stage) => {
    const port = portOf(stage.address);
    for (const name of ['ann', 'bob']) {
      issue(name);
      await stage.addUser(name, 'root');
    }
    const ca = pem('ann-ca.crt');
    const [ann, bob] = [
      { ca, ...filesOf('ann') },
      { ca, ...filesOf('bob') },
    ];
    const library = async (tls: typeof ann) => {
      await using client = await connect({ targets: [stage.address], tls });
      return await client.get('k');
    };
    const served = async (tls: typeof ann) => {
      const post = { ...tls, method: 'POST', headers: { 'content-type': 'application/json' } };
      const zooKeeper = await ZkClient.connect(connectTls({ host: 'localhost', port, ...tls }));
      zooKeeper.close();
      return [
        await library(tls).then(
          () => 'served',
          ({ code, message }) => `${code} ${/certificate was revoked/.exec(message)}`,
        ),
        await status(port, '/v1/status', post),
        await status(port, '/console/Search', post),
        await status(metrics, '/metrics', tls),
        zooKeeper.session !== null,
      ];
    };
    assert.equal(await served(ann), ['served', 200, 200, 200, true]);
    const session = connectTls({ host: 'localhost', port, ...ann });
    await ZkClient.connect(session, { timeoutMillis: 600_000 });
    const others = await answered(port, bob, 'h2');
    const open = [
      session,
      await answered(port, ann, 'h2'),
      await answered(port, ann, 'http/1.1'),
      await answered(metrics, ann, 'http/1.1'),
    ];
    const closed = open.map((socket) => once(socket, 'close', soon()));
    assert.match(await cert(`revoke ${path('ann.crt')} --crl ${clientCrlFile}`), 'now lists 01');
    await Promise.all(closed);
    const rejected = ['UNAUTHENTICATED certificate was revoked', 403, 403, 403, false];
    assert.equal(await served(ann), rejected);
    assert.equal(await served(bob), ['served', 200, 200, 200, true]);
    assert.is(others.closed, false);
    others.destroy();
    // At the port for metrics, a client without a certificate is served as it is without TLS.
    assert.is(await status(metrics, '/livez', { ca }), 200);
    assert.is(await status(metrics, '/metrics', { ca }), 401);
    await stage.change({ kind: 'disable' });
    assert.is(await status(metrics, '/metrics', { ca }), 200);
  });
});

test('cert revoke keeps the earlier entries, and rejects what would revoke nobody', async () => {
  const [first, second, list] = [issue('first'), issue('second'), path('more.crl')];
  const foreign = issue('foreign', newSecretText());
  fs.writeFileSync(list, await cert('crl'));
  await cert(`revoke ${first.cert} --crl ${list}`);
  await cert(`revoke ${second.serial.toLowerCase()} --crl ${list}`);
  const rows = [
    [`${foreign.cert} --crl ${list}`, /made with another secret/],
    [`${second.serial.slice(0, -1)} --crl ${list}`, /is no serial number or certificate/],
    [`${first.cert} --crl ${list}.mistyped`, /cannot be extended/],
    [`${first.cert} --crl ${second.cert}`, /cannot be extended/],
  ] as const;
  for (const [line, error] of rows) assert.match(await cert(`revoke ${line}`), error);
  const ids = ['first', 'second'].map((name) => new X509Certificate(read(`${name}.crt`)).raw);
  assert.equal([...revokedIds(read('more.crl'))], ids.map(certificateId));
});

test('a damaged or missing file stops a start, and later leaves the old list in use', async () => {
  const [{ serial }, list, log] = [issue('stolen'), path('damaged.crl'), new CollectedLog()];
  // The timer for the next read is set when a read has ended.
  const timers = new EventEmitter();
  let next = (): void => {};
  const after = (millis: number, then: () => void) => {
    if (millis === 1000) {
      next = then;
      timers.emit('set');
    }
    return { cancel: () => {} };
  };
  const clock = { after, wallMillis: Date.now };
  const reload = () => Promise.all([once(timers, 'set'), next()]);
  const shown = new X509Certificate(read('stolen.crt'));
  const chain = { raw: shown.raw, valid_from: '1960', valid_to: '2999' };
  Object.assign(chain, { issuerCertificate: chain });
  const socket = { getPeerCertificate: () => chain, once: () => {} } as unknown as TLSSocket;
  const [empty, full] = [revocationLists(secret, []), revocationLists(secret, [serial])];
  const der = Buffer.from(full.replace(/-----.*-----/g, ''), 'base64');
  fs.writeFileSync(list, der);
  const revoked = new RevokedClients(list, clock, log);
  const cut = [der.subarray(0, -1), empty + full.slice(0, -30), full.replace(/\n.{64}\n/, '\n')];
  for (const damaged of [...cut, '', 'text', read('stolen.crt'), shown.raw, null]) {
    if (damaged === null) fs.rmSync(list);
    else fs.writeFileSync(list, damaged);
    assert.throws(() => new RevokedClients(list, clock, log), /^client-crl-file: /);
    await reload();
    assert.is(revoked.admit(socket), false);
  }
  const warnings = log.lines.filter(({ event }) => event.includes('remains in use'));
  assert.equal(
    warnings.map(({ fields }) => /not a complete|ENOENT/.exec(String(fields['error']))?.[0]),
    ['not a complete', 'ENOENT'],
  );
  fs.writeFileSync(list, empty);
  await reload();
  assert.is(revoked.admit(socket), true);
});

test('a named pipe in place of a file, whose read would wait, blocks nothing', async () => {
  execFileSync('mkfifo', [path('pipe')]);
  assert.is((await readInTime(path('pipe'), nodeClock)).length, 0);
});

/** An expired list from OpenSSL, in which an authority revokes the serial numbers of these. */
function expiredList(authority: string, names: readonly string[]): Buffer {
  const serials = names.map((name) => new X509Certificate(read(`${name}.crt`)).serialNumber);
  const row = (serial: string) =>
    `R\t400101000000Z\t200101000000Z,keyCompromise\t${serial}\tunknown\t/CN=${serial}\n`;
  fs.writeFileSync(path('index'), serials.map(row).join(''));
  fs.writeFileSync(path('ca.cnf'), '[ca]\ndefault_ca=own\n[own]\ndatabase=index\n');
  const words =
    `ca -gencrl -config ca.cnf -md sha256 -cert ${authority}.crt -keyfile ${authority}.key ` +
    '-crl_lastupdate 200101000000Z -crl_nextupdate 200102000000Z';
  return execFileSync('openssl', words.split(' '), { cwd: directory, stdio: 'pipe' });
}

testWith(openssl)('an expired list keeps out exactly the clients that it names', async () => {
  for (const name of ['ca', 'other-ca']) certify(directory, name);
  for (const name of ['server', 'good', 'bad', 'middle']) certify(directory, name, 'ca');
  certify(directory, 'below', 'middle');
  certify(directory, 'other', 'other-ca');
  // It has the name and the key of the revoked authority, another serial number, and has expired.
  const run = (words: string) =>
    execFileSync('openssl', words.split(' '), { cwd: directory, stdio: 'pipe' });
  run('req -new -key middle.key -subj /CN=middle -out decoy.csr');
  fs.writeFileSync(path('decoy.ext'), 'basicConstraints=CA:true\n');
  const signed = '-CA ca.crt -CAkey ca.key -set_serial 7 -days -1';
  const decoy = run(`x509 -req -in decoy.csr -extfile decoy.ext ${signed}`);
  const hiding = { cert: pem('below.crt') + decoy + pem('middle.crt') };
  fs.appendFileSync(path('below.crt'), read('middle.crt'));
  certify(directory, 'fine-middle', 'ca');
  certify(directory, 'fine', 'fine-middle');
  fs.appendFileSync(path('fine.crt'), read('fine-middle.crt'));
  fs.writeFileSync(path('trusted.crt'), pem('ca.crt') + pem('other-ca.crt'));
  // The other authority has no list, and the serial number of its client is in this one.
  fs.writeFileSync(path('ca.crl'), expiredList('ca', ['bad', 'middle', 'other']));
  const [metrics, log] = [await freePort(), new CollectedLog()];
  await using server = await createTestServer({
    ...{ listen: '127.0.0.1:0', data: path('data'), mdns: false, log },
    ...{ certFile: path('server.crt'), keyFile: path('server.key') },
    ...{ trustedCaFile: path('trusted.crt'), clientCrlFile: path('ca.crl') },
    ...{ metricsListen: `:${metrics}`, metricsTls: true },
  });
  const ca = read('ca.crt');
  // The ports must treat sessions the same after new certificates.
  certify(directory, 'server', 'ca');
  await eventually('the renewal', () => log.lines.some(({ event }) => event.includes('renewed')));
  for (const port of [portOf(server.addresses[0] ?? ''), metrics]) {
    const as = (name: string, more = {}) =>
      status(port, '/metrics', { ca, ...filesOf(name), ...more });
    const all = await Promise.all(['good', 'other', 'fine', 'bad', 'below'].map((one) => as(one)));
    assert.equal(all, [200, 200, 200, 403, 403]);
    assert.is(await as('below', hiding), 403, 'a hidden authority');
    assert.is(await status(port, '/livez', { ca }), 'no answer');
    for (const [name, expected] of Object.entries({ below: 403, fine: 200 })) {
      const first = connectTls({ host: 'localhost', port, ca, ...filesOf(name) });
      const [session] = await once(first.resume(), 'session');
      const shown = first.getPeerX509Certificate()?.serialNumber;
      first.destroy();
      assert.is(shown, new X509Certificate(read('server.crt')).serialNumber);
      assert.is(await as(name, { session }), expected, `a resumed session of ${name}`);
    }
  }
});

test('none of these connections has made Node warn of a leak', () => {
  assert.equal(warnings, []);
});

test.run();
