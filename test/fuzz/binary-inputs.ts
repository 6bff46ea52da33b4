/**
 * Valid and nearly valid inputs for the detection of protocols, the handshakes, ZooKeeper's
 * protocol and the native protocol.
 */

import { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import * as fc from 'fast-check';
import {
  clientProtocol,
  clientTls,
  offerOf,
} from '../../src/transport/clients/client-encryption.js';
import { frameKind, frameOf } from '../../src/transport/streams/framing.js';
import { encodeRequest } from '../../src/wire/client/client-codec.js';
import { encodeCommand } from '../../src/wire/log/command-codec.js';
import { command } from '../wire/arbitraries.js';
import { request } from '../wire/client-arbitraries.js';
import { RandomRequests } from '../zookeeper/random-requests.js';
import { helloFrame } from '../zookeeper/zk-client.js';
import { type Request, sized, encodeRequest as zkFrame } from '../zookeeper/zk-codec.js';
import { type Chance, joined } from './chance.js';
import { http2Start } from './http-inputs.js';

/** How a client of the library connects to a cluster without a secret. */
export const nativeTls = {
  ...clientTls,
  ALPNProtocols: [clientProtocol],
  pskCallback: () => offerOf('fuzz', null),
};

/** The first bytes that a client of TLS sends. */
function helloOf(options: object): Promise<Uint8Array> {
  return new Promise((write) => {
    connect({ ...options, socket: new Duplex({ read: () => undefined, write }) });
  });
}

const hellos = await Promise.all([nativeTls, { ALPNProtocols: ['h2'] }, {}].map(helloOf));
const negotiation = '\x13/multistream/1.0.0\n\x07/noise\n';
const words =
  'conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchs';

/** The first bytes of each protocol, and four-letter words. */
export function startInput(chance: Chance): Uint8Array {
  const hello = helloFrame({ timeoutMillis: 1, isReadOnly: chance.pick([null, false, true]) });
  const others = [http2Start, 'GET / HTTP/1.0\r\n\r\n', negotiation, hello, chance.pick(hellos)];
  return chance.damaged(chance.pick(chance.oneIn(2) ? others : words.split(' ')), 2);
}

/** Hellos of TLS, with and without the identity of a key, and the first message of Noise. */
export function handshakeInput(chance: Chance): Uint8Array {
  if (chance.oneIn(2)) return chance.damaged(chance.pick(hellos));
  const messages = chance.some(2, (at) => {
    const bytes = chance.bytes(at === 0 ? 32 : chance.below(200));
    return joined(Uint8Array.of(0, bytes.length), bytes);
  });
  return chance.damaged(joined(negotiation, ...messages), 2);
}

function session(chance: Chance, requests: readonly Request[]): Uint8Array {
  const frames = requests.map((one, xid) => {
    return sized(chance.damaged(zkFrame(xid + 1, one).subarray(4), 6));
  });
  const hello = chance.damaged(helloFrame({ timeoutMillis: 1 }), 20);
  return joined(hello, chance.damaged(joined(...frames), 10));
}

/** A session of ZooKeeper. */
export function zooKeeperInput(chance: Chance): Uint8Array {
  const random = new RandomRequests(chance);
  const paths = () => chance.some(3, () => random.path());
  const rare = (): Request => ({
    op: chance.pick(['setWatches', 'setWatches2', 'addWatch', 'checkWatches', 'createContainer']),
    ...{ path: random.path(), type: chance.below(4), flags: 4, zxid: chance.below(99) },
    ...{ dataWatches: paths(), existWatches: paths(), persistent: paths(), recursive: paths() },
  });
  const requests = chance.some(12, () => (chance.oneIn(5) ? rare() : random.next()));
  return session(chance, requests);
}

/** A session of ZooKeeper that answers SASL's challenge, or sends a password. */
export function saslInput(chance: Chance): Uint8Array {
  const response =
    'charset=utf-8,username="ann",realm="zk-sasl-md5",nonce="1",nc=00000001,cnonce="a\\"b",' +
    'digest-uri="zookeeper/zk-sasl-md5",maxbuf=65536,response=0f,qop=auth,authzid="ann"';
  const data = (valid: string): string => chance.damaged(valid).toString('latin1');
  const scheme = chance.pick(['digest', 'digest', 'ip', 'x509']);
  const proof: Request = chance.oneIn(4)
    ? { op: 'auth', scheme, data: data('ann:one') }
    : { op: 'sasl', data: data(response) };
  return session(chance, [{ op: 'sasl', data: '' }, proof, { op: 'whoAmI' }]);
}

/** Frames of the native protocol. @param session the id of a new session, or 0 */
export function nativeInput(chance: Chance, _token: string, session: number): Uint8Array {
  const seed = chance.uint32();
  const commands = fc.sample(command, { seed, numRuns: 8 }).map((one, id) => {
    // A command that cannot be read does not use up its number, so a valid one follows it.
    const tag = { session, sequence: 1 + (id >> 1), acknowledgedBelow: 1 };
    const bytes = encodeCommand('tag' in one ? { ...one, tag } : one);
    return { type: 'command', id, command: id % 2 === 0 ? chance.damaged(bytes) : bytes } as const;
  });
  const frames = [...commands, ...fc.sample(request, { seed, numRuns: 12 })].map((one) => {
    return chance.damaged(frameOf(frameKind.data, chance.damaged(encodeRequest(one), 15)), 60);
  });
  return joined(...frames);
}
