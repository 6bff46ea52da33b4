/**
 * gRPC on HTTP/2: messages in any pieces, every status, and wrong calls.
 */

import { gunzipSync, gzipSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decode, encode, type MessageType } from '../../../../../src/core/wire/protobuf.ts';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import { GrpcCalls, isGrpc } from '../../../../../src/service/api/grpc/grpc-calls.ts';
import type { Call, MessageReceiver, Method } from '../../../../../src/service/api/grpc/methods.ts';
import { ReplyRoom } from '../../../../../src/service/api/grpc/reply-room.ts';
import { GrpcFailure, percentEncoded } from '../../../../../src/service/proto/grpc/grpc-status.ts';
import type {
  Headers,
  Http2Stream,
  StreamListener,
} from '../../../../../src/service/proto/grpc/http2-stream.ts';
import { u32 } from '../../../../support/api/http2-frames.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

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

const clock = new FakeClock();

const calls = new GrpcCalls(
  {
    clock,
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
  new ClientMemory(clock).open(() => undefined),
);

interface Got {
  readonly numbers: number[];
  status?: string | undefined;
  message?: string | undefined;
  /** The frames that HTTP/2 would send. */
  readonly types: string[];
}

/** A stream whose request goes to `calls`. */
class Peer implements Http2Stream {
  readonly headers: Headers;
  readonly rawHeaders = [];
  readonly server: StreamListener;
  #got: Got = { numbers: [], types: [] };

  constructor(path: string, more: Headers = {}) {
    this.headers = { ':path': path, ...more };
    this.server = calls.open(this);
  }

  /** Sends a part of the request. */
  write(bytes: ArrayLike<number>, isLast = false): this {
    this.server.data(Uint8Array.from(bytes));
    if (isLast) this.server.ended();
    return this;
  }

  /** What the server has sent since the last call. */
  read(): Got {
    const got = this.#got;
    this.#got = { numbers: [], types: [] };
    return got;
  }

  respond(headers: Headers): void {
    this.#got.types.push('headers');
    this.#got.status = headers['grpc-status'];
    this.#got.message = headers['grpc-message'];
  }

  send(bytes: Uint8Array): void {
    this.#got.types.push('data');
    this.#got.numbers.push(decode(Num, bytes.subarray(5)).n);
  }

  end(trailers: Headers): void {
    this.respond(trailers);
  }

  setPaused(): void {}

  widen(): void {}
}

function messageOf(n: number): readonly number[] {
  const bytes = encode(Num, { n });
  return [0, ...u32(bytes.length), ...bytes];
}

function call(path: string, body: ArrayLike<number>, more: Headers = {}): Got {
  return new Peer(path, more).write(body, true).read();
}

test('a unary call is answered by headers, a message and a status', () => {
  const got = call('/t.S/Double', messageOf(21));
  assert.equal(got.numbers, [42]);
  assert.is(got.status, '0');
  assert.equal(got.types, ['headers', 'data', 'headers']);
});

test('an error is a single frame of headers, and its text is encoded', () => {
  const got = call('/t.S/Double', messageOf(-1));
  assert.is(got.status, '3');
  assert.is(got.message, 'below 0: 100%25 wrong %C3%A9');
  assert.equal(got.types, ['headers']);
  assert.is(percentEncoded('a\n'), 'a%0A');
});

test('a write without memory for its reply gets the status of an unknown outcome', () => {
  const account = new ClientMemory(clock, 1_000_000).open(() => undefined);
  account.reserve(1_000_000);
  const codes: number[] = [];
  assert.not(new ReplyRoom(account, ({ code }) => codes.push(code)).admits(100_000));
  assert.equal(codes, [4]);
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
    'an unknown encoding': [call('/t.S/Double', messageOf(1), { 'grpc-encoding': 'br' }), '12'],
  };
  for (const [name, [got, status]] of Object.entries(cases)) assert.is(got.status, status, name);
  assert.is(cases['an unknown method']?.[0].message, 'unknown method Other for service t.S');
});

test('compressed messages are read, within the limit', () => {
  const gzip = (bytes: Uint8Array): readonly number[] => {
    const compressed = gzipSync(bytes);
    return [1, ...u32(compressed.length), ...compressed];
  };
  const encoding = { 'grpc-encoding': 'gzip' };
  assert.equal(call('/t.S/Double', gzip(encode(Num, { n: 4 })), encoding).numbers, [8]);
  assert.is(call('/t.S/Double', gzip(new Uint8Array(2000)), encoding).status, '8');
});

test('messages of a stream come in any pieces', () => {
  const peer = new Peer('/t.S/Echo');
  const body = [1, 300, 70_000].flatMap(messageOf);
  for (const byte of body) peer.write([byte]);
  const first = peer.read();
  assert.equal(first.numbers, [1, 300, 70_000]);
  assert.is(first.status, undefined);
  peer.write(messageOf(5), true);
  const last = peer.read();
  assert.equal([last.numbers, last.status], [[5], '0']);
});

test('a call ends with its time limit, or when its client leaves', () => {
  seen.events.length = 0;
  const open = (more: Headers) => new Peer('/t.S/Wait', more).write(messageOf(1), true);
  let peer = open({ 'grpc-timeout': '2S' });
  clock.pass(1900);
  assert.is(peer.read().status, undefined);
  clock.pass(200);
  assert.is(peer.read().status, '4');
  assert.equal(seen.events, ['left'], 'what belongs to the call must end with it');
  peer = open({});
  peer.server.closed();
  assert.equal(seen.events, ['left', 'left']);
  assert.ok(seen.open?.isClosed);
  seen.open?.reply({ n: 1 });
  assert.equal(peer.read().numbers, []);
});

test('only POST with the content type of gRPC is a call', () => {
  const type = (value: string): Headers => ({ ':method': 'POST', 'content-type': value });
  assert.ok(isGrpc(type('application/grpc')));
  assert.ok(isGrpc(type('application/grpc+proto')));
  assert.not.ok(isGrpc(type('application/grpc-web')));
  assert.not.ok(isGrpc(type('application/json')));
});

test('a call that needs a leader waits for an election, and fails if that takes long', () => {
  const begin = (path: string, isLast: boolean): Peer =>
    new Peer(path, { hasleader: 'true' }).write(messageOf(1), isLast);
  const after = (millis: number | null, peer: Peer): string => {
    leaderlessMillis = millis;
    clock.pass(100);
    const { numbers, status, message = '' } = peer.read();
    return `${numbers} ${status ?? 'open'} ${message}`.trim();
  };
  leaderlessMillis = 0;
  const [stream, short] = [begin('/t.S/Echo', false), begin('/t.S/Double', true)];
  assert.equal([after(900, short), after(900, stream)], ['open', 'open']);
  assert.is(call('/t.S/Double', messageOf(1)).status, '0', 'other calls do not wait');
  assert.equal([after(null, short), after(null, stream)], ['2 0', '1 open']);
  leaderlessMillis = 1100;
  const rejected = '14 etcdserver: no leader';
  assert.is(after(1100, begin('/t.S/Double', true)), rejected);
  clock.pass(1000);
  assert.equal([after(2900, stream), after(3100, stream)], ['open', rejected]);
  leaderlessMillis = null;
});

test.run();
