/**
 * No order of HTTP/2's frames ends a server, with or without TLS. Source: docs/adr/0023.
 */

// time limit: 600 s

import { createConnection } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import {
  clientProtocol,
  clientTls,
  offerOf,
} from '../../../../src/core/transport/network/client-encryption.ts';
import { linux, testWith } from '../../../requirements.ts';
import { sample } from '../../../soak.ts';
import {
  frame,
  frameFlag,
  frameType,
  headerBlock,
  preface,
  u32,
} from '../../../support/api/http2-frames.ts';
import { Servers } from '../../../support/process/servers.ts';

const test = testWith(linux);

const secureContext = createSecureContext({ ...clientTls, ca: [] });
const tls = { secureContext, ALPNProtocols: [clientProtocol], pskCallback: () => offerOf(null) };

const paths = ['/etcdserverpb.KV/Range', '/etcdserverpb.Watch/Watch', '/v3/watch', '/nothing'];
const ping = frame(frameType.ping, 0, 0, Array(8).fill(0));

function request(id: number, path: string, flags: number): Uint8Array {
  const headers = {
    ':method': 'POST',
    ':scheme': 'http',
    ':authority': 'localhost',
    ':path': path,
    'content-type': path.startsWith('/v3') ? 'application/json' : 'application/grpc',
  };
  const block = headerBlock(Object.entries(headers).flat());
  return frame(frameType.headers, frameFlag.endHeaders | flags, id, block);
}

/** Frames that are valid one by one. */
function randomFrames(rng: Rng): Buffer {
  const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)] as T;
  const ending = (): number => pick([0, frameFlag.endStream]);
  let streams = 0;
  const open = () => request(2 * streams++ + 1, pick(paths), ending());
  const id = (): number => 2 * rng.below(streams) + 1;
  const kinds = [
    open,
    open,
    open,
    () => ping,
    () => frame(frameType.data, ending(), id(), [0, ...u32(pick([0, 900]))]),
    () => Buffer.concat(Array(300).fill(frame(frameType.data, 0, id(), [0]))),
    () => frame(frameType.rstStream, 0, id(), u32(pick([0, 2, 8]))),
    () => frame(frameType.windowUpdate, 0, pick([0, id()]), u32(pick([1000, 2 ** 31 - 1]))),
    () => frame(frameType.goAway, 0, 0, [...u32(0), ...u32(pick([0, 2]))]),
  ];
  return Buffer.concat([open(), ...Array.from({ length: rng.below(12) }, () => pick(kinds)())]);
}

/** Sends frames in one write after the server's settings. @returns whether these have come */
function send(port: number, seed: number): Promise<boolean> {
  // A server delays an address that has flooded it.
  const localAddress = `127.1.${seed >> 8}.${seed & 255}`;
  const plain = createConnection({ host: '127.0.0.1', port, localAddress });
  const socket = seed % 2 === 0 ? plain : connectTls({ socket: plain, ...tls });
  socket.on('error', () => undefined);
  socket.write(Buffer.concat([Buffer.from(preface), frame(frameType.settings, 0, 0)]));
  return new Promise((resolve) => {
    socket.on('close', () => resolve(false));
    socket.once('data', () => {
      socket.end(randomFrames(new Rng(seed)), () => resolve(true));
    });
  });
}

async function fuzz(flags: readonly string[]): Promise<void> {
  const servers = new Servers(flags);
  try {
    // glibc then overwrites freed memory, so that its use is noticed.
    const server = await servers.add('server1', { environment: { MALLOC_PERTURB_: '165' } });
    await server.says('ready to serve client requests');
    for (let seed = 1; seed <= sample(500, 10_000); seed++) {
      assert.ok(await send(server.port, seed), `seed ${seed}:\n${server.tail()}`);
    }
    await (await servers.client()).put('key', 'value');
    assert.is(await server.stop(), 0, server.tail());
  } finally {
    await servers.stopAll();
  }
}

test('a server survives random frames', () => fuzz([]));

test('also if Node reads them through a stream of ours', () => fuzz(['--old-etcd-clients']));

test.run();
