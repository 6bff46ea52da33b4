/**
 * Valid and nearly valid requests of the protocols on HTTP. The methods and their messages come
 * from the server's own tables, so a new method is fuzzed without a change here.
 */

import { gzipSync } from 'node:zlib';
import { type DescField, type DescMessage, type JsonValue, ScalarType } from '@bufbuild/protobuf';
import { calls } from '../../src/addons/console/backend/console-front.ts';
import { etcdApiOf } from '../../src/addons/etcd/server-part.ts';
import type { MessageType } from '../../src/core/wire/protobuf.ts';
import type { Backend } from '../../src/service/api/common/api.ts';
import type { Method } from '../../src/service/api/grpc/methods.ts';
import { bytesOf, jsonOf as messageJson } from '../../src/service/api/http/json-messages.ts';
import { quorateApi } from '../../src/service/api/quorate/quorate-api.ts';
import { descriptors } from '../../src/service/proto/descriptors.ts';
import type { ServerConfig } from '../../src/service/server/settings/config.ts';
import {
  frame,
  frameFlag,
  frameType,
  headerBlock,
  payloadBytesMax,
  preface,
  u32,
} from '../support/api/http2-frames.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { type Chance, joined } from './chance.ts';

/** Stands for any object. Only the descriptions of the methods are used. */
const anything: unknown = new Proxy(() => undefined, {
  get: (_, name) => (name === Symbol.toPrimitive ? () => 1 : anything),
  apply: () => anything,
});
const parts = ['replica', 'session', 'local', 'authorizer'].map((name) => [name, anything]);
const backend: unknown = { ...Object.fromEntries(parts), clock: new FakeClock() };
const apis = [
  etcdApiOf(anything as ServerConfig, backend as Backend, () => null),
  quorateApi(backend as Backend, anything as never),
];

const methods = new Map<string, Method>(
  apis
    .flatMap(({ services }) => Object.entries(services))
    .flatMap(([service, all]) => Object.entries(all).map(([n, one]) => [`${service}/${n}`, one])),
);
const methodList = [...methods];
/** The paths of the methods that a batch can carry. */
export const batched = methodList.flatMap(([path, method]) =>
  path.startsWith('quorate.') && 'handle' in method ? [path] : [],
);
const jsonPaths = apis.flatMap((api) => Object.entries(api.jsonPaths));

/** Few names and numbers, so that requests meet. */
const names = ['', 'a', 'a', 'b', 'a/1', 'ann', '\0', '__proto__', 'http://a:1', 'x'.repeat(300)];
const words: Readonly<Record<string, readonly string[]>> = {
  relation: ['', '!=', '<', '>', 'a'],
  sort_by: ['', '', 'mod', 'value', 'a'],
  only: ['', '', 'put', 'a'],
  access: ['read', 'readWrite', 'a'],
  space: ['', 'streams', 'actions', 'a'],
};
const numbers = [0, 0, 0, 1, 1, 2, 3, 5, 60, -1, 2 ** 31, 2 ** 32, 2 ** 53 - 1, -(2 ** 53)];

/** @param path such as `etcdserverpb.KV/Put` */
function requestOf(path: string): DescMessage {
  const [service = '', name] = path.replace('v1alpha', 'v1').split('/');
  const all = descriptors().getService(service)?.methods;
  return all?.find((method) => method.name === name)?.input as DescMessage;
}

/** A valid request of a method. */
export function requestBytes(chance: Chance, path: string): Uint8Array {
  const type = requestOf(path);
  return bytesOf(type, messageOf(chance, type), { bytesAs: 'base64', isStrict: true });
}

function messageOf(chance: Chance, type: DescMessage, depth = 0): JsonValue {
  const chosen = type.members.flatMap((member) => {
    const field = member.kind === 'oneof' ? chance.pick(member.fields) : member;
    if (field.message && depth >= 5) return [];
    const odds = member.kind === 'oneof' ? 1 : field.message ? 2 : field.number > 2 ? 3 : 1;
    return chance.oneIn(odds) ? [field] : [];
  });
  // A call in a batch has the request of another method.
  const inner = type.name === 'BatchCall' ? chance.pick(batched) : null;
  const fields = chosen.map((field) => {
    const one = () => fieldValue(chance, field, depth);
    if (field.fieldKind === 'map') {
      return [field.name, Object.fromEntries(chance.some(3, () => [chance.pick(names), one()]))];
    }
    return [field.name, field.fieldKind === 'list' ? chance.some(3, one) : one()];
  });
  if (inner !== null) {
    const request = Buffer.from(requestBytes(chance, inner)).toString('base64');
    fields.push(['method', inner.split('/')[1] ?? ''], ['request', request]);
  }
  return Object.fromEntries(fields);
}

function fieldValue(chance: Chance, field: DescField, depth: number): JsonValue {
  if (field.message) return messageOf(chance, field.message, depth + 1);
  if (field.enum) return chance.below(6);
  if (field.scalar === ScalarType.BOOL) return chance.oneIn(2);
  if (field.scalar === ScalarType.STRING) return chance.pick(words[field.name] ?? names);
  if (field.scalar === ScalarType.BYTES) return Buffer.from(chance.pick(names)).toString('base64');
  const number = BigInt(chance.pick(numbers));
  if (field.scalar === ScalarType.UINT32) return String(BigInt.asUintN(32, number));
  if (field.scalar === ScalarType.INT32) return String(BigInt.asIntN(32, number));
  return String(field.scalar === ScalarType.UINT64 ? BigInt.asUintN(64, number) : number);
}

/** The type of some request, and a valid message of it. */
export function protobufInput(chance: Chance): readonly [MessageType, Uint8Array] {
  const [path, { request }] = chance.pick(methodList);
  return [request, requestBytes(chance, path)];
}

function grpcHeaders(chance: Chance, path: string, token: string): readonly string[] {
  const more = [
    ['grpc-timeout', chance.pick(['1n', '5m', '1S', '99999999H'])],
    ['grpc-encoding', 'gzip'],
    ['hasleader', 'true'],
    ['token', token],
    ['te', 'trailers'],
  ].filter(() => chance.oneIn(3));
  const start = [':method', 'POST', ':scheme', 'http', ':authority', 'a', ':path', `/${path}`];
  const all = [...start, 'content-type', 'application/grpc', ...more.flat()];
  return all.map((text) => chance.damaged(text, 100).toString('latin1'));
}

/** The frames of some calls. */
function callFrames(chance: Chance, token: string): Uint8Array[] {
  const call = (at: number): Uint8Array[] => {
    const [id, [path, method]] = [2 * at + 1, chance.pick(methodList)];
    const block = headerBlock(grpcHeaders(chance, path, token));
    const cut = chance.below(block.length);
    const frames = [
      frame(frameType.headers, 0, id, block.slice(0, cut)),
      frame(frameType.continuation, frameFlag.endHeaders, id, block.slice(cut)),
    ];
    const messages = chance.some('open' in method ? 4 : 1, () => grpcMessage(chance, path));
    const body = chance.damaged(joined(...messages), 30);
    for (let from = 0; from < body.length; from += payloadBytesMax) {
      frames.push(frame(frameType.data, 0, id, body.subarray(from, from + payloadBytesMax)));
    }
    return chance.oneIn(10) ? frames : [...frames, frame(frameType.data, frameFlag.endStream, id)];
  };
  return chance.some(6, call).flat();
}

function grpcMessage(chance: Chance, path: string): Uint8Array {
  const plain = chance.damaged(requestBytes(chance, path), 3);
  const isPacked = chance.oneIn(20);
  const bytes = isPacked ? chance.damaged(gzipSync(plain), 3) : plain;
  return joined(Uint8Array.of(Number(isPacked), ...u32(bytes.length)), bytes);
}

/** The start of a connection of HTTP/2. */
export const http2Start = joined(preface, frame(frameType.settings, 0, 0));

/** Calls in valid frames. */
export function grpcInput(chance: Chance, token: string): Uint8Array {
  return joined(http2Start, ...callFrames(chance, token));
}

/** Calls among other frames, some of them damaged. */
export function http2Input(chance: Chance, token: string): Uint8Array {
  const other = (): Uint8Array => {
    const [id, number] = [chance.pick([1, 1, 3, 5]), u32(chance.pick([1, 9, 65_536, 2 ** 31 - 1]))];
    return chance.pick([
      frame(frameType.settings, 0, 0, [0, chance.below(8), ...number]),
      frame(frameType.windowUpdate, 0, chance.pick([0, id]), number),
      frame(frameType.ping, chance.below(2), 0, chance.bytes(8)),
      frame(frameType.rstStream, 0, id, number),
      frame(frameType.priority, 0, id, chance.bytes(5)),
      frame(frameType.data, frameFlag.padded, id, [2, 0, 0]),
      frame(chance.below(12), chance.below(64), id, chance.bytes(chance.below(12))),
    ]);
  };
  const frames = callFrames(chance, token).flatMap((one) => {
    const mayFollow = one[3] !== frameType.headers;
    return [chance.damaged(one, 15), ...(mayFollow && chance.oneIn(3) ? [other()] : [])];
  });
  return joined(http2Start, ...frames);
}

function post(chance: Chance, path: string, body: Uint8Array, token: string): Uint8Array {
  const head = [
    `POST ${path} HTTP/1.1`,
    'Host: localhost',
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
    ...(chance.oneIn(3) ? [`Authorization: ${chance.damagedText(token, 2)}`] : []),
  ];
  return joined(`${head.join('\r\n')}\r\n\r\n`, body);
}

/** JSON in which a value may have the wrong type. */
function jsonOf(chance: Chance, value: unknown): string {
  const odd = (): unknown[] => [null, true, -1, 1.5, 1e300, 'x', '\ud800', [], [[]], [null], {}];
  return JSON.stringify(value, (_, each) =>
    chance.oneIn(30) ? chance.pick([...odd(), { toString: 1 }]) : each,
  );
}

/** Requests to the JSON gateway. */
export function jsonInput(chance: Chance, token: string): Uint8Array {
  const request = (): Uint8Array => {
    const [path, name] = chance.pick(jsonPaths);
    const method = methods.get(name) as Method;
    const style = { bytesAs: chance.oneIn(4) ? 'utf8' : 'base64', isStrict: false } as const;
    const texts = chance.some('open' in method ? 3 : 1, () => {
      return jsonOf(chance, messageJson(requestOf(name), requestBytes(chance, name), style));
    });
    const query = style.bytesAs === 'utf8' ? '?text' : '';
    return post(chance, path + query, chance.damaged(texts.join(''), 3), token);
  };
  return joined(...chance.some(4, request));
}

/** A backup takes seconds, and a change of users would lock the fuzzer out. */
const consoleCalls = [
  ...[...calls.anyone, ...calls.read, 'Subscribe'],
  ...calls.write.filter((name) => !['SaveBackup', 'ChangeAuth'].includes(name)),
];

/** Requests to the console. */
export function consoleInput(chance: Chance, token: string): Uint8Array {
  const request = (): Uint8Array => {
    const name = chance.pick(consoleCalls);
    const type =
      requestOf(`quorate.console.v1.Console/${name}`) ?? requestOf(`quorate.v1.Quorate/${name}`);
    const body = chance.damaged(jsonOf(chance, messageOf(chance, type)), 4);
    return post(chance, `/console/${chance.oneIn(20) ? 'download/a' : name}`, body, token);
  };
  return joined(...chance.some(4, request));
}

const pages = [
  ...['/', '/console/main.js', '/console/Subscribe', '/metrics', '/status', '/ready', '/version'],
  ...['/health?serializable=true&exclude=NOSPACE', '/livez?verbose', '/readyz', '/v3/kv/range'],
  ...['/commands', '/commands/mntr', '/commands/watches'],
];
const headerLines = [
  ...['Origin: http://localhost:1', 'Sec-Fetch-Site: cross-site', 'Accept-Encoding: gzip'],
  ...['Connection: Upgrade\r\nUpgrade: h2c', 'Expect: 100-continue', 'If-None-Match: W/"a"'],
  ...['Connection: close', 'X-Console-Session: a', 'Authorization: Basic YTpi'],
];

/** Requests of HTTP/1.1 with damaged lines, for the pages. */
export function http1Input(chance: Chance): Uint8Array {
  const request = (): Uint8Array => {
    const verb = chance.pick(['GET', 'GET', 'GET', 'HEAD', 'POST', 'PUT', 'OPTIONS']);
    const lines = [
      `${verb} ${chance.damagedText(chance.pick(pages), 5)} HTTP/1.${chance.oneIn(9) ? 0 : 1}`,
      `Host: ${chance.damagedText(chance.pick(['localhost', '[::1]:1', '127.0.0.1:1']), 5)}`,
      ...headerLines.filter(() => chance.oneIn(12)).map((line) => chance.damagedText(line, 3)),
      verb.startsWith('P') ? 'Transfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\n' : '',
    ];
    return chance.damaged(`${lines.join('\r\n')}\r\n`, 4);
  };
  return joined(...chance.some(3, request));
}
