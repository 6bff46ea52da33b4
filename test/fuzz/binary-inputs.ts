/**
 * Valid and nearly valid inputs for the detection of protocols, the handshakes, ZooKeeper's
 * protocol and Batch.
 */

import { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import {
  clientProtocol,
  clientTls,
  offerOf,
} from '../../src/core/transport/network/client-encryption.ts';
import { encode } from '../../src/core/wire/protobuf.ts';
import { BatchRequest } from '../../src/proto/generated/quorate/v1/quorate.ts';
import { RandomRequests } from '../support/zookeeper/random-requests.ts';
import { helloFrame } from '../support/zookeeper/zk-client.ts';
import { type Request, sized, encodeRequest as zkFrame } from '../support/zookeeper/zk-codec.ts';
import { type Chance, joined } from './chance.ts';
import { batched, http2Start, requestBytes } from './http-inputs.ts';

/** How a client of the library connects to a cluster without a secret. */
export const keyedTls = {
  ...clientTls,
  ALPNProtocols: [clientProtocol],
  pskCallback: () => offerOf(null),
};

/** The first bytes that a client of TLS sends. */
function helloOf(options: object): Promise<Uint8Array> {
  return new Promise((write) => {
    connect({ ...options, socket: new Duplex({ read: () => undefined, write }) });
  });
}

const hellos = await Promise.all([keyedTls, { ALPNProtocols: ['h2'] }, {}].map(helloOf));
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

const writes =
  /^(Append|Trim|SetRetention|Seal|OpenView|Delete|Acknowledge|Retry|Consume|Put|Add|Txn|Compact|Skip|Grant|Revoke|Unlock|Proclaim|ChangeAuth)/;

/** A message of Batch. @param session the id of a new session, or 0 */
export function batchInput(chance: Chance, _token: string, session: number): Uint8Array {
  let sequence = 0;
  const calls = Array.from({ length: 20 }, (_, at) => {
    const path = chance.pick(batched);
    const method = path.split('/')[1] as string;
    const request = chance.damaged(requestBytes(chance, path), 8);
    const call = { id: at + 1, method, request, credit: chance.pick([0, 1, 1e6]) };
    if (chance.oneIn(10)) return [call, { id: call.id, credit: 1e6, cancel: chance.oneIn(2) }];
    if (!writes.test(method) || chance.oneIn(3)) return [call];
    // A write that is rejected does not use up its number, so a skip follows it. Some numbers are
    // those of earlier writes, with other methods.
    const number = chance.oneIn(4) ? 1 + chance.below(sequence + 1) : ++sequence;
    const write = { ...call, session, sequence: number, acknowledgedBelow: 1 };
    return [write, { ...write, skip: true }];
  });
  const seenIndex = chance.oneIn(20) ? 2 ** 53 - 1 : 0;
  return chance.damaged(encode(BatchRequest, { calls: calls.flat(), seenIndex }), 10);
}
