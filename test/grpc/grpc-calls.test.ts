/**
 * gRPC on HTTP/2: messages in any pieces, every status, and wrong calls.
 */

import { gunzipSync, gzipSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { GrpcCalls, isGrpc } from '../../src/grpc/grpc-calls.js';
import { GrpcFailure, percentEncoded } from '../../src/grpc/grpc-status.js';
import type { Call, MessageReceiver, Method } from '../../src/grpc/methods.js';
import { decode, encode, type MessageType } from '../../src/grpc/protobuf.js';
import { frameFlag, frameType, u32 } from '../../src/http2/frames.js';
import { type HeaderList, headerOf } from '../../src/http2/hpack.js';
import { Http2Connection } from '../../src/http2/http2-connection.js';
import { type Frame, frame, Http2Peer } from '../http2/http2-peer.js';

interface Num {
  readonly n: number;
}

/** A message with one `int64`. */
const Num: MessageType<Num> = {
  encode: ({ n }, writer) => writer.uint32(8).int64(n),
  decode: (reader) => ({
    n: reader.pos < reader.len && reader.uint32() ? Number(reader.int64()) : 0,
  }),
  fromPartial: (message) => message,
};
type NumCall = Call<Num>;

const types = { request: Num, response: Num };
const unary = (handle: (request: Num, call: NumCall) => void): Method => ({ ...types, handle });
const streaming = (open: (call: NumCall) => MessageReceiver<Num>): Method => ({ ...types, open });

/** What the methods under test are given. */
const seen: { open: NumCall | null; messages: number[]; events: string[] } = {
  open: null,
  messages: [],
  events: [],
};

const methods: Readonly<Record<string, Method>> = {
  '/t.S/Double': unary(({ n }, call) => {
    if (n < 0) throw new GrpcFailure({ code: 3, message: 'below 0: 100% wrong é' });
    call.reply({ n: 2 * n });
  }),
  '/t.S/Wait': unary((_request, call) => {
    seen.open = call;
    call.onCancelled(() => seen.events.push('left'));
  }),
  '/t.S/Echo': streaming((call) => ({
    message: ({ n }) => call.send({ n }),
    ended: () => call.end(),
    cancelled: () => void seen.events.push('cancelled'),
  })),
};

let leaderlessMillis: number | null = null;

const calls = new GrpcCalls(
  {
    methodAt: (path) => methods[path],
    leaderlessMillis: () => leaderlessMillis,
    messageBytesMax: 1000,
    gunzip: (bytes, maxOutputLength) => {
      try {
        return gunzipSync(bytes, { maxOutputLength });
      } catch {
        return null;
      }
    },
  },
  { isOnThisHost: true, usesTls: false },
);

/** A peer whose requests go to `calls`. */
function connect(): Http2Peer {
  return new Http2Peer([], (hasOutput) => {
    return new Http2Connection({ hasOutput, request: (...request) => calls.open(...request) });
  });
}

function messageOf(n: number): readonly number[] {
  const bytes = encode(Num, { n });
  return [0, ...u32(bytes.length), ...bytes];
}

const nextId = 1;

function headersOf(path: string, more: HeaderList = []): HeaderList {
  const request = [':method', 'POST', ':scheme', 'http', ':path', path];
  return [...request, 'content-type', 'application/grpc', ...more];
}

interface Got {
  readonly numbers: readonly number[];
  readonly status: string | undefined;
  readonly message: string | undefined;
  readonly types: readonly number[];
}

function read(peer: Http2Peer, frames: readonly Frame[] = peer.read()): Got {
  const { data, headers } = frameType;
  const numbers = frames
    .filter(({ type }) => type === data)
    .map(({ payload }) => {
      return decode(Num, payload.subarray(5)).n;
    });
  const all = frames
    .filter(({ type }) => type === headers)
    .flatMap(({ payload }) => {
      return peer.headersOf(payload);
    });
  const [status, message] = [headerOf(all, 'grpc-status'), headerOf(all, 'grpc-message')];
  return { numbers, status, message, types: frames.map(({ type }) => type) };
}

function call(path: string, body: ArrayLike<number>, more: HeaderList = []): Got {
  const peer = connect();
  const id = 1;
  peer.send(frame(frameType.headers, frameFlag.endHeaders, id, peer.block(headersOf(path, more))));
  peer.send(frame(frameType.data, frameFlag.endStream, id, body));
  return read(peer);
}

test('a unary call is answered by headers, a message and a status', () => {
  const got = call('/t.S/Double', messageOf(21));
  assert.equal(got.numbers, [42]);
  assert.is(got.status, '0');
  assert.equal(got.types, [frameType.headers, frameType.data, frameType.headers]);
});

test('an error is a single frame of headers, and its text is encoded', () => {
  const got = call('/t.S/Double', messageOf(-1));
  assert.is(got.status, '3');
  assert.is(got.message, 'below 0: 100%25 wrong %C3%A9');
  assert.equal(got.types, [frameType.headers]);
  assert.is(percentEncoded('a\n'), 'a%0A');
});

test('wrong calls get a status', () => {
  const twice = [...messageOf(1), ...messageOf(2)];
  const cases: Record<string, [Got, string]> = {
    'an unknown method': [call('/t.S/Other', messageOf(1)), '12'],
    'no message': [call('/t.S/Double', []), '13'],
    'two messages': [call('/t.S/Double', twice), '13'],
    'half a message': [call('/t.S/Double', messageOf(1).slice(0, 6)), '13'],
    'half a prefix': [call('/t.S/Double', [0, 0]), '13'],
    'a malformed message': [call('/t.S/Double', [0, 0, 0, 0, 1, 8]), '13'],
    'too large a message': [call('/t.S/Double', [0, 0, 0, 4, 0]), '8'],
    'an unknown encoding': [call('/t.S/Double', messageOf(1), ['grpc-encoding', 'br']), '12'],
  };
  for (const [name, [got, status]] of Object.entries(cases)) assert.is(got.status, status, name);
  assert.is(cases['an unknown method']?.[0].message, 'unknown method Other for service t.S');
});

test('compressed messages are read, within the limit', () => {
  const gzip = (bytes: Uint8Array): readonly number[] => {
    const compressed = gzipSync(bytes);
    return [1, ...u32(compressed.length), ...compressed];
  };
  const encoding = ['grpc-encoding', 'gzip'];
  assert.equal(call('/t.S/Double', gzip(encode(Num, { n: 4 })), encoding).numbers, [8]);
  assert.is(call('/t.S/Double', gzip(new Uint8Array(2000)), encoding).status, '8');
});

test('messages of a stream come in any pieces', () => {
  const peer = connect();
  const id = nextId;
  const block = peer.block(headersOf('/t.S/Echo'));
  peer.send(frame(frameType.headers, frameFlag.endHeaders, id, block));
  const body = [1, 300, 70_000].flatMap(messageOf);
  for (const byte of body) peer.send(frame(frameType.data, 0, id, [byte]));
  const first = read(peer);
  assert.equal(first.numbers, [1, 300, 70_000]);
  assert.is(first.status, undefined);
  peer.send(frame(frameType.data, frameFlag.endStream, id, messageOf(5)));
  const last = read(peer);
  assert.equal([last.numbers, last.status], [[5], '0']);
});

test('a call ends with its time limit, or when its client leaves', () => {
  seen.events.length = 0;
  const peer = connect();
  const open = (id: number, more: HeaderList): void => {
    const block = peer.block(headersOf('/t.S/Wait', more));
    peer.send(frame(frameType.headers, frameFlag.endHeaders, id, block));
    peer.send(frame(frameType.data, frameFlag.endStream, id, messageOf(1)));
  };
  open(1, ['grpc-timeout', '2S']);
  calls.tick(1900);
  assert.is(read(peer).status, undefined);
  calls.tick(200);
  assert.is(read(peer).status, '4');
  assert.equal(seen.events, ['left'], 'what belongs to the call must end with it');
  open(3, []);
  peer.send(frame(frameType.rstStream, 0, 3, u32(8)));
  assert.equal(seen.events, ['left', 'left']);
  assert.ok(seen.open?.isOver);
  seen.open?.reply({ n: 1 });
  assert.equal(read(peer).numbers, []);
});

test('only POST with the content type of gRPC is a call', () => {
  const type = (value: string): HeaderList => [':method', 'POST', 'content-type', value];
  assert.ok(isGrpc(type('application/grpc')));
  assert.ok(isGrpc(type('application/grpc+proto')));
  assert.not.ok(isGrpc(type('application/grpc-web')));
  assert.not.ok(isGrpc(type('application/json')));
});

test('a call that needs a leader waits for an election, and fails if that takes long', () => {
  const begin = (path: string, flags: number): Http2Peer => {
    const peer = connect();
    const block = peer.block(headersOf(path, ['hasleader', 'true']));
    peer.send(frame(frameType.headers, frameFlag.endHeaders, 1, block));
    peer.send(frame(frameType.data, flags, 1, messageOf(1)));
    return peer;
  };
  const after = (millis: number | null, peer: Http2Peer): string => {
    leaderlessMillis = millis;
    calls.tick(0);
    const { numbers, status, message = '' } = read(peer);
    return `${numbers} ${status ?? 'open'} ${message}`.trim();
  };
  leaderlessMillis = 0;
  const [stream, short] = [begin('/t.S/Echo', 0), begin('/t.S/Double', frameFlag.endStream)];
  assert.equal([after(900, short), after(900, stream)], ['open', 'open']);
  assert.is(call('/t.S/Double', messageOf(1)).status, '0', 'other calls do not wait');
  assert.equal([after(null, short), after(null, stream)], ['2 0', '1 open']);
  leaderlessMillis = 1100;
  const refused = '14 etcdserver: no leader';
  assert.is(after(1100, begin('/t.S/Double', frameFlag.endStream)), refused);
  assert.equal([after(2900, stream), after(3100, stream)], ['open', refused]);
  leaderlessMillis = null;
});

test.run();
