/**
 * With the cluster's own certificates, a password replaces the certificate of a client, and nothing
 * else does. A client that is not let in learns at once what to do.
 */

import { once } from 'node:events';
import { get } from 'node:https';
import { Socket } from 'node:net';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { credentials } from '@grpc/grpc-js';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hostOf, portOf } from '../../../src/core/base/encoding/addresses.ts';
import { newSecretText, parseSecret } from '../../../src/core/transport/network/network-secret.ts';
import { clientPathOf } from '../../../src/core/transport/port/http-access.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ConnectOptions } from '../../../src/service/client/options.ts';
import { Authority } from '../../../src/service/server/auth/authority.ts';
import { password, type Stage, secret, withStage } from '../../support/access/stage.ts';
import { GrpcClient } from '../../support/api/grpc-client.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

const authority = new Authority(parseSecret(secret).spoken);
const stranger = new Authority(parseSecret(newSecretText()).spoken);
const ca = authority.certificate();
const root = { user: 'root', password };

const placeOf = ({ address }: Stage) => ({ host: hostOf(address), port: portOf(address), ca });

function issued(by: Authority, validMillis = 3_600_000) {
  const times = { fromMillis: Date.now(), untilMillis: Date.now() + validMillis };
  return by.issue({ name: 'root', hosts: null, ...times });
}

/** `ok`, or the error. The time limit is longer than that of the test. */
async function library({ address }: Stage, options: ConnectOptions): Promise<string> {
  try {
    const targets = ['127.0.0.1:1', address];
    await using client = await connect({ targets, timeoutMillis: 600_000, ...options });
    await client.get('k');
    return 'ok';
  } catch (error) {
    return `${(error as { code: string }).code} ${(error as Error).message}`;
  }
}

async function status(stage: Stage, path: string, more: object = {}): Promise<number> {
  const request = get({ ...placeOf(stage), path, agent: false, ...more });
  const [response] = await once(request, 'response');
  return response.resume().statusCode;
}

/** The interfaces that serve a client without a certificate. */
async function served(stage: Stage, given: string | null): Promise<string> {
  const grpc = new GrpcClient(
    `localhost:${portOf(stage.address)}`,
    credentials.createSsl(Buffer.from(ca)),
  );
  const login = { name: 'root', password: given ?? '' };
  const { token = '' } = await grpc.call('Authenticate', login).catch(() => ({}));
  if (token !== '') grpc.metadata.set('authorization', token);
  const headers = token === '' ? {} : { authorization: token };
  const post = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' } };
  const zooKeeper = await ZkClient.connect(connectTls(placeOf(stage)));
  if (given !== null) await zooKeeper.call({ op: 'auth', scheme: 'digest', data: `root:${given}` });
  const user = given === null ? {} : { user: 'root', password: given };
  const all = {
    library: (await library(stage, { tls: { ca }, ...user })) === 'ok',
    grpc: await grpc.call('Get', { key: Buffer.from('k') }).then(Boolean, () => false),
    metrics: (await status(stage, '/metrics', { headers })) === 200,
    commands: (await status(stage, '/commands/srvr', { headers })) === 200,
    console: (await status(stage, '/console/Search', post)) === 200,
    zooKeeper: (await zooKeeper.call({ op: 'sync' })).error === 0,
  };
  grpc.close();
  zooKeeper.close();
  return Object.entries(all)
    .flatMap(([name, isServed]) => (isServed ? [name] : []))
    .join(' ');
}

test('a password replaces the certificate on every interface, and nothing else does', () =>
  withStage({ tls: true }, async (stage) => {
    assert.is(await served(stage, password), 'library grpc metrics commands console zooKeeper');
    assert.is(await served(stage, 'wrong'), '');
    assert.is(await served(stage, null), '');
    const words = connectTls(placeOf(stage));
    words.write('srvr');
    assert.match(String(await once(words, 'data')), 'srvr is not executed');
    const early = await ZkClient.connect(connectTls(placeOf(stage)));
    assert.is((await early.call({ op: 'getEphemerals', path: '/' })).error, -102);
    await stage.change({ kind: 'disable' });
    assert.is((await early.call({ op: 'create', path: '/a' })).error, -4);
    assert.is(await served(stage, password), '');
  }));

test('a resumed session of TLS is refused, and would be no certificate', () =>
  withStage({ tls: true }, async (stage) => {
    await stage.change({ kind: 'disable' });
    const first = connectTls({ ...placeOf(stage), ALPNProtocols: ['http/1.1'] });
    const [session] = await once(first.resume(), 'session');
    first.destroy();
    const request = get({ ...placeOf(stage), path: '/metrics', agent: false, ...{ session } });
    const [response] = await once(request, 'response');
    assert.is(response.socket.isSessionReused(), false);
    assert.is(response.resume().statusCode, 403);
    const resumed = Object.assign(new TLSSocket(new Socket()), { authorized: true });
    const protection = {
      certificates: { cert: '', key: '', ca },
      hasSecret: true,
      hasUsers: true,
      isAdmitted: false,
    };
    assert.is(clientPathOf(resumed, protection).isCertified, false);
    resumed.destroy();
  }));

test('a client gets no second handshake, in which it could show another certificate', () =>
  withStage({ tls: true }, async (stage) => {
    const socket = connectTls({ ...placeOf(stage), ...issued(authority), maxVersion: 'TLSv1.2' });
    await once(socket, 'secureConnect');
    const outcome = await new Promise((ended) => {
      socket.resume().on('error', ended).renegotiate({}, ended);
    });
    socket.destroy();
    assert.match(String(outcome), /no renegotiation/);
  }));

test('an operator can require a certificate', () =>
  withStage({ tls: true, requireClientCert: true }, async (stage) => {
    assert.match(await library(stage, { tls: { ca }, ...root }), /requires a client certificate/);
    assert.is(await status(stage, '/version').catch(() => 'rejected'), 'rejected');
    assert.is((await ZkClient.connect(connectTls(placeOf(stage)))).session, null);
    assert.is(await library(stage, { tls: { ca, ...issued(authority) }, ...root }), 'ok');
  }));

test('a client that is not let in is told at once what to do', () =>
  withStage({ tls: true }, async (stage) => {
    const rows: readonly (readonly [ConnectOptions, RegExp])[] = [
      [{ secret: newSecretText() }, /^UNAUTHENTICATED \S+ the secret is wrong/],
      [{}, /^UNAUTHENTICATED \S+ the server needs its secret/],
      [root, /^UNAUTHENTICATED .*--tls-ca/],
      [{ tls: { ca: stranger.certificate() }, ...root }, /from an unknown authority/],
      [{ tls: { ca, ...issued(stranger) } }, /^UNAUTHENTICATED .*from another authority/],
      [{ tls: { ca, ...issued(authority, -60_000) } }, /^UNAUTHENTICATED .*has expired/],
      [{ tls: { ...issued(authority), key: issued(authority).key } }, /key does not belong/],
    ];
    for (const [options, error] of rows) assert.match(await library(stage, options), error);
    const plain = await fetch(`http://${stage.address}/version`);
    assert.equal([plain.status, await plain.text()], [403, 'this server needs TLS: use https\n']);
    const grpc = new GrpcClient(stage.address);
    const answer = await grpc.call('Status').catch(String);
    grpc.close();
    assert.match(answer, /PERMISSION_DENIED: this server needs TLS/);
    await stage.change({ kind: 'disable' });
    assert.match(await library(stage, { tls: { ca }, ...root }), /no user can log in/);
  }));

test.run();
