/**
 * The rules of RFC 9113 that a server has to hold, and the limits against floods.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { frameFlag, frameType, payloadBytesMax, u32, u32At } from '../../src/http2/frames.js';
import { preface } from '../../src/http2/http2-connection.js';
import { errorCode } from '../../src/http2/http2-error.js';
import { type Frame, frame, Http2Peer, request } from './http2-peer.js';

const { data, headers, priority, rstStream, settings, ping, goAway, windowUpdate } = frameType;
const { endStream, endHeaders, padded } = frameFlag;
const whole = endStream | endHeaders;

/** How the server took it: an error of the connection or of a stream, or neither. */
function outcome(frames: readonly Frame[]): string {
  const names = new Map(Object.entries(errorCode).map(([name, code]) => [code as number, name]));
  for (const { type, payload } of frames) {
    if (type === goAway) return `connection: ${names.get(u32At(payload, 4))}`;
    if (type === rstStream) return `stream: ${names.get(u32At(payload, 0))}`;
  }
  return 'accepted';
}

/** What a client may do wrong, by section of RFC 9113, and the outcome. */
const cases: Record<string, [(peer: Http2Peer) => Uint8Array[], string]> = {
  '4.1 an unknown frame': [() => [frame(99, 0xff, 0, [1, 2])], 'accepted'],
  '4.2 a frame above the largest size': [
    () => [frame(data, 0, 1, new Uint8Array(payloadBytesMax + 1))],
    'connection: frameSize',
  ],
  '4.3 a malformed header block': [
    () => [frame(headers, whole, 1, [0xbe])],
    'connection: compression',
  ],
  '4.3 a frame within a header block': [
    (peer) => [frame(headers, endStream, 1, peer.block(request)), frame(ping, 0, 0, u32(0))],
    'connection: protocol',
  ],
  '5.1 DATA on a stream that was not opened': [
    () => [frame(data, 0, 1, [1])],
    'connection: protocol',
  ],
  '5.1 RST_STREAM on a stream that was not opened': [
    () => [frame(rstStream, 0, 1, u32(8))],
    'connection: protocol',
  ],
  '5.1 WINDOW_UPDATE on a stream that was not opened': [
    () => [frame(windowUpdate, 0, 1, u32(8))],
    'connection: protocol',
  ],
  '5.1 DATA after the end of the request': [
    (peer) => [frame(headers, whole, 1, peer.block(request)), frame(data, 0, 1, [1])],
    'stream: streamClosed',
  ],
  '5.1 HEADERS after the end of the request': [
    (peer) => [
      frame(headers, whole, 1, peer.block(request)),
      frame(headers, whole, 1, peer.block(['a', 'b'])),
    ],
    'stream: streamClosed',
  ],
  '5.1 DATA after RST_STREAM': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block(request)),
      frame(rstStream, 0, 1, u32(8)),
      frame(data, 0, 1, [1]),
    ],
    'connection: streamClosed',
  ],
  '5.1.1 a stream with an even number': [
    (peer) => [frame(headers, whole, 2, peer.block(request))],
    'connection: protocol',
  ],
  '5.1.1 a stream below the last one': [
    (peer) => [
      frame(headers, whole, 5, peer.block(request)),
      frame(headers, whole, 3, peer.block(request)),
    ],
    'connection: streamClosed',
  ],
  '5.3 a stream that depends on itself': [
    () => [frame(priority, 0, 1, [...u32(1), 0])],
    'stream: protocol',
  ],
  '6.1 DATA without a stream': [() => [frame(data, 0, 0, [1])], 'connection: protocol'],
  '6.1 padding beyond the end': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block(request)),
      frame(data, padded, 1, [4, 0, 0, 0]),
    ],
    'connection: protocol',
  ],
  '6.1 padding': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block(request)),
      frame(data, padded | endStream, 1, [3, 7, 0, 0, 0]),
    ],
    'accepted',
  ],
  '6.3 PRIORITY of four bytes': [() => [frame(priority, 0, 1, u32(0))], 'stream: frameSize'],
  '6.3 PRIORITY without a stream': [
    () => [frame(priority, 0, 0, [0, 0, 0, 0, 0])],
    'connection: protocol',
  ],
  '6.4 RST_STREAM of three bytes': [
    (peer) => [frame(headers, whole, 1, peer.block(request)), frame(rstStream, 0, 1, [0, 0, 0])],
    'connection: frameSize',
  ],
  '6.5 SETTINGS on a stream': [() => [frame(settings, 0, 1)], 'connection: protocol'],
  '6.5 SETTINGS with a payload as an answer': [
    () => [frame(settings, frameFlag.ack, 0, [1])],
    'connection: frameSize',
  ],
  '6.5 SETTINGS of five bytes': [
    () => [frame(settings, 0, 0, [0, 1, 0, 0, 0])],
    'connection: frameSize',
  ],
  '6.5.2 ENABLE_PUSH 2': [() => [frame(settings, 0, 0, [0, 2, ...u32(2)])], 'connection: protocol'],
  '6.5.2 INITIAL_WINDOW_SIZE 2^31': [
    () => [frame(settings, 0, 0, [0, 4, ...u32(2 ** 31)])],
    'connection: flowControl',
  ],
  '6.5.2 MAX_FRAME_SIZE 16383': [
    () => [frame(settings, 0, 0, [0, 5, ...u32(16_383)])],
    'connection: protocol',
  ],
  '6.5.2 an unknown setting': [() => [frame(settings, 0, 0, [9, 9, ...u32(1)])], 'accepted'],
  '6.6 PUSH_PROMISE': [() => [frame(frameType.pushPromise, 0, 1, u32(2))], 'connection: protocol'],
  '6.7 PING on a stream': [() => [frame(ping, 0, 1, new Uint8Array(8))], 'connection: protocol'],
  '6.7 PING of seven bytes': [
    () => [frame(ping, 0, 0, new Uint8Array(7))],
    'connection: frameSize',
  ],
  '6.8 GOAWAY on a stream': [
    () => [frame(goAway, 0, 1, new Uint8Array(8))],
    'connection: protocol',
  ],
  '6.9 WINDOW_UPDATE of 0 bytes for the connection': [
    () => [frame(windowUpdate, 0, 0, u32(0))],
    'connection: protocol',
  ],
  '6.9 WINDOW_UPDATE of 0 bytes for a stream': [
    (peer) => [frame(headers, whole, 1, peer.block(request)), frame(windowUpdate, 0, 1, u32(0))],
    'stream: protocol',
  ],
  '6.9.1 a window of the connection above 2^31 - 1': [
    () => [frame(windowUpdate, 0, 0, u32(2 ** 31 - 1))],
    'connection: flowControl',
  ],
  '6.9.1 a window of a stream above 2^31 - 1': [
    (peer) => [
      frame(headers, whole, 1, peer.block(request)),
      frame(windowUpdate, 0, 1, u32(2 ** 31 - 1)),
    ],
    'stream: flowControl',
  ],
  '6.10 CONTINUATION without HEADERS': [
    () => [frame(frameType.continuation, endHeaders, 1, [0x82])],
    'connection: protocol',
  ],
  '8.1 trailers that do not end the stream': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block(request)),
      frame(headers, endHeaders, 1, peer.block(['a', 'b'])),
    ],
    'stream: protocol',
  ],
  '8.1 trailers with a pseudo-header': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block(request)),
      frame(headers, whole, 1, peer.block([':path', '/'])),
    ],
    'stream: protocol',
  ],
  '8.1.1 less than content-length': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block([...request, 'content-length', '2'])),
      frame(data, endStream, 1, [1]),
    ],
    'stream: protocol',
  ],
  '8.1.1 more than content-length': [
    (peer) => [
      frame(headers, endHeaders, 1, peer.block([...request, 'content-length', '1'])),
      frame(data, 0, 1, [1, 2]),
    ],
    'stream: protocol',
  ],
  'clients in use: an odd authority': [
    (peer) => [
      frame(headers, whole, 1, peer.block([...request, ':authority', '#initially=[host:2379]'])),
    ],
    'accepted',
  ],
};

const wrongHeaders: Record<string, readonly string[]> = {
  '8.2.1 capital letters': [...request, 'X', '1'],
  '8.2.2 connection': [...request, 'connection', 'close'],
  '8.2.2 te, but not trailers': [...request, 'te', 'gzip'],
  '8.3 an unknown pseudo-header': [...request, ':x', '1'],
  '8.3 the pseudo-header of a response': [...request, ':status', '200'],
  '8.3 a pseudo-header behind others': ['a', '1', ...request],
  '8.3 a pseudo-header twice': [...request, ':path', '/'],
  '8.3.1 no method': request.slice(2),
  '8.3.1 an empty path': [...request.slice(0, 5), ''],
};
for (const [name, list] of Object.entries(wrongHeaders)) {
  cases[name] = [(peer) => [frame(headers, whole, 1, peer.block(list))], 'stream: protocol'];
}

for (const [name, [send, expected]] of Object.entries(cases)) {
  test(`section ${name}`, () => {
    const peer = new Http2Peer();
    peer.send(...send(peer));
    assert.is(outcome(peer.read()), expected);
    assert.is(peer.connection.isOver, expected.startsWith('connection'));
  });
}

test('what does not begin with the preface is refused', () => {
  const peer = new Http2Peer(null);
  peer.send(Uint8Array.from('PRI * HTTP/1.1', (char) => char.charCodeAt(0)));
  assert.is(outcome(peer.read()), 'connection: protocol');
  const other = new Http2Peer(null);
  other.send(
    Uint8Array.from(preface, (char) => char.charCodeAt(0)),
    frame(ping, 0, 0, u32(0)),
  );
  assert.is(outcome(other.read()), 'connection: protocol');
});

test('a request is read whatever its bytes are cut into, and answered', () => {
  const peer = new Http2Peer();
  const [start, ...rest] = [peer.block([...request, 'a', 'b'])].flatMap((block) => [
    frame(headers, 0, 1, block.slice(0, 3)),
    frame(frameType.continuation, endHeaders, 1, block.slice(3)),
    frame(data, 0, 1, [1, 2]),
    frame(data, endStream, 1, [3]),
  ]) as [Uint8Array, ...Uint8Array[]];
  for (const part of [start, ...rest]) for (const byte of part) peer.send(Uint8Array.of(byte));
  const [seen] = peer.requests;
  assert.equal(seen?.headers, [...request, 'a', 'b']);
  assert.equal(seen?.body, [1, 2, 3]);
  assert.ok(seen?.isComplete);
  seen?.stream.respond([':status', '200']);
  seen?.stream.send(Uint8Array.of(7));
  seen?.stream.end(['grpc-status', '0']);
  const [first, second, third] = peer.read();
  assert.equal(peer.headersOf((first as Frame).payload), [':status', '200']);
  assert.equal(second?.payload, Uint8Array.of(7));
  assert.equal(peer.headersOf((third as Frame).payload), ['grpc-status', '0']);
  assert.is(third?.flags, whole);
  assert.is(peer.connection.streamCount, 0);
});

test('the client need not send the rest of a request that is answered', () => {
  const peer = new Http2Peer();
  peer.send(frame(headers, endHeaders, 1, peer.block(request)));
  peer.requests[0]?.stream.respond([':status', '413'], true);
  const [, reset] = peer.read();
  assert.is(outcome([reset as Frame]), 'stream: none');
  // What was on its way is ignored.
  peer.send(frame(data, endStream, 1, [1]), frame(rstStream, 0, 1, u32(8)));
  assert.equal(peer.read(), []);
});

/** Bytes of the body in these frames, by stream. */
function bodies(frames: readonly Frame[]): Record<number, number> {
  const sums: Record<number, number> = {};
  for (const { type, id, payload } of frames) {
    if (type === data) sums[id] = (sums[id] ?? 0) + payload.length;
  }
  return sums;
}

test('a response keeps to the windows of its client, also when they become smaller', () => {
  const peer = new Http2Peer([0, 4, ...u32(1000)]);
  peer.send(frame(headers, whole, 1, peer.block(request)));
  const stream = peer.requests[0]?.stream;
  stream?.respond([':status', '200']);
  stream?.send(new Uint8Array(100_000));
  stream?.end();
  assert.equal(bodies(peer.read()), { 1: 1000 });
  // 500 bytes fewer, so that the window is negative.
  peer.send(frame(settings, 0, 0, [0, 4, ...u32(500)]), frame(windowUpdate, 0, 1, u32(500)));
  assert.equal(bodies(peer.read()), {});
  peer.send(frame(windowUpdate, 0, 1, u32(1)));
  assert.equal(bodies(peer.read()), { 1: 1 });
  // Now the window of the connection is the smaller one.
  peer.send(frame(windowUpdate, 0, 1, u32(1_000_000)));
  assert.equal(bodies(peer.read()), { 1: 65_535 - 1001 });
  peer.send(frame(windowUpdate, 0, 0, u32(1_000_000)));
  const last = peer.read();
  assert.equal(bodies(last), { 1: 100_000 - 65_535 });
  assert.is(last.at(-1)?.flags, endStream);
});

test('a large response does not delay the others', () => {
  const open = [...u32(2 ** 30)];
  const peer = new Http2Peer([0, 4, ...open]);
  peer.send(frame(windowUpdate, 0, 0, open));
  for (const id of [1, 3, 5]) peer.send(frame(headers, whole, id, peer.block(request)));
  const [large, other, small] = peer.requests.map(({ stream }) => stream);
  let drained = 0;
  large?.onDrained(() => drained++);
  large?.send(new Uint8Array(10_000_000));
  other?.send(new Uint8Array(10_000_000));
  const first = bodies(peer.read());
  assert.ok((first[1] ?? 0) > 0 && (first[3] ?? 0) > 0, 'both get a turn');
  assert.ok((first[1] ?? 0) + (first[3] ?? 0) < 1_000_000, 'the rest waits for the socket');
  small?.send(new Uint8Array(10));
  assert.is(peer.read().find(({ type }) => type === data)?.id, 5);
  for (let reads = 0; reads < 1000 && (large?.queuedBytes ?? 0) > 0; reads++) peer.read();
  assert.is(drained, 1);
});

test('uploads are allowed to go on while they are read', () => {
  const peer = new Http2Peer();
  peer.send(frame(headers, endHeaders, 1, peer.block(request)));
  let streamWindow = 1 << 20;
  let connectionWindow = 4 << 20;
  const part = frame(data, 0, 1, new Uint8Array(payloadBytesMax));
  for (let sent = 0; sent < 400; sent++) {
    peer.send(part);
    streamWindow -= payloadBytesMax;
    connectionWindow -= payloadBytesMax;
    for (const { type, id, payload } of peer.read()) {
      assert.is(type, windowUpdate);
      if (id === 0) connectionWindow += u32At(payload, 0);
      else streamWindow += u32At(payload, 0);
    }
    assert.ok(streamWindow > 0 && connectionWindow > 0, `after ${sent} frames`);
  }
});

test('too many headers get status 431', () => {
  const peer = new Http2Peer();
  const many = Array.from({ length: 101 }, (_, i) => [`h${i}`, '']).flat();
  peer.send(frame(headers, whole, 1, peer.block([...request, ...many])));
  const [first] = peer.read();
  assert.equal(peer.headersOf((first as Frame).payload), [':status', '431']);
  assert.is(peer.requests.length, 0);
});

/** How many times a client may send it before its connection ends. */
function allowed(peer: Http2Peer, send: (i: number) => readonly Uint8Array[]): number {
  for (let i = 0; i < 5000; i++) {
    peer.send(...send(i));
    if (peer.connection.isOver) return i;
  }
  return Number.POSITIVE_INFINITY;
}

test('floods end the connection', () => {
  const floods: Record<string, (peer: Http2Peer, i: number) => readonly Uint8Array[]> = {
    'rapid reset': (peer, i) => [
      frame(headers, endHeaders, 2 * i + 1, peer.block(request)),
      frame(rstStream, 0, 2 * i + 1, u32(8)),
    ],
    'made you reset': (peer, i) => [
      frame(headers, endHeaders, 2 * i + 1, peer.block(request)),
      frame(windowUpdate, 0, 2 * i + 1, u32(0)),
    ],
    ping: () => [frame(ping, 0, 0, new Uint8Array(8))],
    settings: () => [frame(settings, 0, 0)],
    'answers to ping': () => [frame(ping, frameFlag.ack, 0, new Uint8Array(8))],
    'answers to settings': () => [frame(settings, frameFlag.ack, 0)],
    'go away': () => [frame(goAway, 0, 0, new Uint8Array(8))],
    'resets of an ended stream': (peer, i) => [
      ...(i === 0 ? [frame(headers, endHeaders, 1, peer.block(request))] : []),
      ...Array.from({ length: 2 }, () => frame(rstStream, 0, 1, u32(8))),
    ],
    priority: () => [frame(priority, 0, 1, [0, 0, 0, 0, 0])],
    'empty data': (peer, i) => [
      ...(i === 0 ? [frame(headers, endHeaders, 1, peer.block(request))] : []),
      frame(data, 0, 1),
    ],
  };
  for (const [name, flood] of Object.entries(floods)) {
    const peer = new Http2Peer();
    const count = allowed(peer, (i) => flood(peer, i));
    assert.ok(count >= 499 && count <= 1000, `${name}: ${count}`);
    assert.is(outcome(peer.read().slice(-1)), 'connection: enhanceYourCalm', name);
  }
  const peer = new Http2Peer();
  peer.send(frame(headers, 0, 1, [0]));
  const count = allowed(peer, () => [frame(frameType.continuation, 0, 1)]);
  assert.ok(count < 10, `CONTINUATION: ${count}`);
});

test('a thousand calls may time out together', () => {
  const peer = new Http2Peer();
  const ids = Array.from({ length: 3000 }, (_, i) => 2 * i + 1);
  for (const id of ids) peer.send(frame(headers, endHeaders, id, peer.block(request)));
  peer.connection.tick(5000);
  for (const id of ids) peer.send(frame(rstStream, 0, id, u32(8)));
  assert.not.ok(peer.connection.isOver);
  assert.ok(peer.requests.every(({ isCancelled }) => isCancelled));
});

test("a client may cancel each call after its first message, as etcd's KeepAliveOnce does", () => {
  const peer = new Http2Peer();
  const count = allowed(peer, (i) => {
    peer.send(frame(headers, endHeaders, 2 * i + 1, peer.block(request)));
    const seen = peer.requests.pop();
    seen?.stream.respond([':status', '200']);
    seen?.stream.send(Uint8Array.of(1));
    return [frame(rstStream, 0, 2 * i + 1, u32(8))];
  });
  assert.is(count, Number.POSITIVE_INFINITY);
});

test('a client may send a PING and WINDOW_UPDATE for each response', () => {
  const peer = new Http2Peer();
  const count = allowed(peer, (i) => {
    peer.send(frame(headers, whole, 2 * i + 1, peer.block(request)));
    peer.requests.pop()?.stream.respond([':status', '200'], true);
    return [frame(ping, 0, 0, new Uint8Array(8)), frame(windowUpdate, 0, 0, u32(1))];
  });
  assert.is(count, Number.POSITIVE_INFINITY);
});

test('a client may answer each message of a long stream by a PING and two WINDOW_UPDATEs', () => {
  const peer = new Http2Peer();
  peer.send(frame(headers, whole, 1, peer.block(request)));
  const [seen] = peer.requests;
  seen?.stream.respond([':status', '200']);
  const count = allowed(peer, () => {
    seen?.stream.send(Uint8Array.of(1));
    const opened = [0, 1].map((id) => frame(windowUpdate, 0, id, u32(1)));
    return [frame(ping, 0, 0, new Uint8Array(8)), ...opened];
  });
  assert.is(count, Number.POSITIVE_INFINITY);
});

test('data for a client that does not read waits in its queue, whatever its windows are', () => {
  const peer = new Http2Peer();
  peer.send(frame(windowUpdate, 0, 0, u32(1 << 30)));
  peer.send(frame(settings, 0, 0, [0, 4, ...u32(1 << 30)]));
  peer.send(frame(headers, whole, 1, peer.block(request)));
  const [seen] = peer.requests;
  let socketBytes = 0;
  for (let i = 0; i < 1000; i++) {
    seen?.stream.send(new Uint8Array(10_000));
    for (const { length } of peer.connection.takeOutput(socketBytes)) socketBytes += length;
  }
  assert.ok(socketBytes < 2 * 1024 * 1024, `${socketBytes} bytes in the socket`);
  assert.ok((seen?.stream.queuedBytes ?? 0) > 8_000_000);
});

test('a server that leaves lets open requests end, and takes no new ones', () => {
  const peer = new Http2Peer();
  peer.send(frame(headers, whole, 1, peer.block(request)));
  peer.connection.announceLeaving();
  peer.send(frame(headers, whole, 3, peer.block(request)));
  assert.is(peer.requests.length, 2, 'the client had not learned of it');
  peer.connection.leave();
  const last = peer.read().filter(({ type }) => type === goAway);
  assert.equal(
    last.map(({ payload }) => u32At(payload, 0)),
    [2 ** 31 - 1, 3],
  );
  peer.send(frame(headers, endHeaders, 5, peer.block(request)), frame(data, endStream, 5, [1]));
  assert.is(peer.requests.length, 2);
  assert.not.ok(peer.connection.isOver);
  for (const { stream } of peer.requests) stream.respond([':status', '200'], true);
  assert.ok(peer.connection.isOver);
});

test('requests are cancelled when the connection closes', () => {
  const peer = new Http2Peer();
  peer.send(frame(headers, whole, 1, peer.block(request)));
  peer.connection.closed();
  assert.ok(peer.requests[0]?.isCancelled);
  peer.requests[0]?.stream.respond([':status', '200'], true);
  assert.equal(peer.read(), []);
});

test.run();
