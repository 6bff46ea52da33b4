/**
 * Keeps docs/dev/internals.md true: it names the version of each package whose internals we use.
 * Before you change a version there, check each row of that package. Its patch may no longer work,
 * or no longer be needed.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { quietLogger } from '../../../../../../src/core/transport/libp2p/patches/quiet-logger.ts';
import { socketOf } from '../../../../../../src/core/transport/libp2p/patches/socket-below.ts';
import { socketBytesMax } from '../../../../../../src/core/transport/libp2p/transport-options.ts';
import { startServer } from '../../../../../support/transport/hostile-world.ts';
import { within } from '../../../../../support/transport/transport-world.ts';

const page = readFileSync('docs/dev/internals.md', 'utf8');
const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

test('each patched package has one copy, of the version that the page names', () => {
  const { packages } = readJson('package-lock.json');
  const named = [...page.matchAll(/`([@\w/-]+)` (\d+\.\d+\.\d+)/g)];
  assert.ok(named.length > 0);
  for (const [, name, version] of named) {
    const copies = Object.keys(packages).filter((path) => path.endsWith(`node_modules/${name}`));
    const found = copies.map((path) => `${name} ${packages[path].version}`);
    assert.equal(found, [`${name} ${version}`]);
  }
});

test('the page names each file that declares internals, and only files that exist', () => {
  const named = [...page.matchAll(/`([\w/.-]+\.[jt]s)`/g)].map(([, name]) => `/${name}`);
  const files = ['src', 'bin', 'test'].flatMap((top) =>
    readdirSync(top, { recursive: true, encoding: 'utf8' }).map((path) => `${top}/${path}`),
  );
  const isGone = (name: string): boolean => !files.some((path) => `/${path}`.endsWith(name));
  assert.equal(named.filter(isGone), []);
  const unnamed = files
    .filter((path) => /^src.*\.ts$/.test(path) && !named.some((name) => `/${path}`.endsWith(name)))
    .filter((path) => /\binterface Inside\b|\b_handle\b/.test(readFileSync(path, 'utf8')));
  assert.equal(unnamed, []);
});

test('the page gets a new row only if another goes', () => {
  const rows = page.split('\n').filter((line) => /^\| (?!package \||our file \|)/.test(line));
  assert.is(rows.length, 32, 'lower this number with each row that goes, and never raise it');
});

test('the socket below a connection is found', async () => {
  const { transport } = await startServer('one');
  const node = await createLibp2p({
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false },
  });
  try {
    const [, port] = transport.addresses()[0]?.split(':') ?? [];
    const connection = await node.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`));
    assert.is(socketOf(connection).remotePort, Number(port));
  } finally {
    await node.stop();
    await transport.stop();
  }
});

test('libp2p passes our options on to the sockets that it accepts', async () => {
  const { transport } = await startServer('one');
  const accepted = Promise.withResolvers<Socket>();
  const hear = (message: unknown): void => accepted.resolve((message as { socket: Socket }).socket);
  subscribe('net.server.socket', hear);
  const client = connect(Number(transport.addresses()[0]?.split(':')[1]), '127.0.0.1');
  try {
    const socket = await within(accepted.promise, 'the connection');
    assert.is(socket.writableHighWaterMark, socketBytesMax);
    assert.is(Reflect.get(socket.server ?? {}, 'pauseOnConnect'), true);
  } finally {
    unsubscribe('net.server.socket', hear);
    client.destroy();
    await transport.stop();
  }
});

test('a transport does not start if it cannot wrap the frames of Yamux', async () => {
  const connection = Object.assign(new EventTarget(), { log: quietLogger.forComponent('test') });
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(connection as never);
  const prototype = Object.getPrototypeOf(muxer);
  const { sendFrame } = prototype;
  prototype.sendFrame = undefined;
  try {
    const outcome = await startServer('one').then(({ transport }) => transport.stop(), String);
    assert.match(outcome ?? 'it started', /install the pinned version/);
  } finally {
    prototype.sendFrame = sendFrame;
  }
});

test.run();
